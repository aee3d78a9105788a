import * as v from 'valibot';
import type { RequestInfo, UserInfo } from '../../../machinery/api/identity.ts';
import { lenientObject, parseLenientFile } from '../text.ts';

/** How much of a request is recorded, least first. */
export const LEVELS = ['None', 'Metadata', 'Request', 'RequestResponse'] as const;
export type AuditLevel = (typeof LEVELS)[number];

const STAGES = ['RequestReceived', 'ResponseStarted', 'ResponseComplete', 'Panic'] as const;
export type AuditStage = (typeof STAGES)[number];

const listOf = <T extends v.GenericSchema>(item: T) => v.optional(v.array(item), []);
const strings = listOf(v.optional(v.string(), ''));
const stages = listOf(v.picklist(STAGES));

const GROUP = /^(\*|[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$/;

const groupResources = v.pipe(
  lenientObject({
    group: v.optional(v.pipe(v.string(), v.regex(GROUP, 'must be an API group, without a version')), ''),
    resources: strings,
    resourceNames: strings,
  }),
  v.check(
    ({ resources, resourceNames }) => resourceNames.length === 0 || resources.length > 0,
    'using resourceNames requires at least one resource',
  ),
);

const path = v.pipe(
  v.string(),
  v.regex(/^(\*$|\/)/, "non-resource URL rules must begin with a '/' character"),
  v.regex(/^[^*]*\*?$/, "non-resource URL wildcards '*' must be the final character of the rule"),
);

const rule = v.pipe(
  lenientObject({
    level: v.picklist(LEVELS),
    users: strings,
    userGroups: strings,
    verbs: strings,
    resources: listOf(v.optional(groupResources, {})),
    namespaces: strings,
    nonResourceURLs: listOf(path),
    omitStages: stages,
    omitManagedFields: v.optional(v.boolean()),
  }),
  v.check(
    ({ nonResourceURLs, resources, namespaces }) =>
      nonResourceURLs.length === 0 || (resources.length === 0 && namespaces.length === 0),
    'rules cannot apply to both regular resources and non-resource URLs',
  ),
);

/** audit.k8s.io/v1 Policy. */
const schema = lenientObject({
  apiVersion: v.literal('audit.k8s.io/v1'),
  kind: v.optional(v.literal('Policy'), 'Policy'),
  metadata: v.optional(v.record(v.string(), v.unknown())),
  rules: v.pipe(v.array(rule), v.minLength(1)),
  omitStages: stages,
  omitManagedFields: v.optional(v.boolean(), false),
});

export type AuditPolicy = v.InferOutput<typeof schema>;
type Rule = AuditPolicy['rules'][number];

/** What is recorded of one request. */
export interface AuditConfig {
  level: AuditLevel;
  omitStages: ReadonlySet<AuditStage>;
  omitManagedFields: boolean;
}

/**
 * Reads a policy file. Unknown fields are passed over, and of repeated keys the last counts; {@link passedOver} tells them.
 * Throws Error with the path of the first fault and its reason.
 */
export function parseAuditPolicy(text: string): AuditPolicy {
  const result = v.safeParse(schema, parseLenientFile(text).value, { abortEarly: true });
  if (result.success) return result.output;
  const issue = result.issues[0];
  throw new Error(`${v.getDotPath(issue) ?? '(root)'}: ${issue.message}`);
}

/** What a policy file says in vain: repeated keys, and unknown fields by their paths. */
export function passedOver(text: string): string[] {
  if (text === '') return [];
  const { value, repeated } = parseLenientFile(text);
  return [...repeated, ...unknownFields(value, parseAuditPolicy(text), '')];
}

function unknownFields(given: unknown, read: unknown, path: string): string[] {
  if (typeof given !== 'object' || given === null || typeof read !== 'object' || read === null) return [];
  return Object.entries(given).flatMap(([key, value]) => {
    const at = Array.isArray(given) ? `${path}[${key}]` : `${path}${path === '' ? '' : '.'}${key}`;
    if (!Object.hasOwn(read, key)) return [`unknown field "${at}"`];
    return unknownFields(value, (read as Record<string, unknown>)[key], at);
  });
}

/** The first rule that matches decides; without one nothing is recorded. */
export function auditConfig(policy: AuditPolicy, user: UserInfo | undefined, info: RequestInfo): AuditConfig {
  const found = policy.rules.find((candidate) => matches(candidate, user, info));
  return {
    level: found?.level ?? 'None',
    omitStages: new Set([...policy.omitStages, ...(found?.omitStages ?? [])]),
    omitManagedFields: found?.omitManagedFields ?? policy.omitManagedFields,
  };
}

function matches(r: Rule, user: UserInfo | undefined, info: RequestInfo): boolean {
  if (r.users.length > 0 && (user === undefined || !r.users.includes(user.name))) return false;
  if (r.userGroups.length > 0 && user?.groups.some((group) => r.userGroups.includes(group)) !== true) return false;
  if (r.verbs.length > 0 && !r.verbs.includes(info.verb)) return false;
  if (r.namespaces.length > 0 || r.resources.length > 0) return matchesResource(r, info);
  return r.nonResourceURLs.length === 0 || matchesPath(r, info);
}

function matchesPath(r: Rule, { isResourceRequest, path }: RequestInfo): boolean {
  if (isResourceRequest) return false;
  return r.nonResourceURLs.some(
    (pattern) => pattern === path || (pattern.endsWith('*') && path.startsWith(pattern.slice(0, -1))),
  );
}

/** `*` stands for everything, `*\/scale` for that subresource of all, `pods/*` for pods and their subresources. */
function matchesResource(r: Rule, info: RequestInfo): boolean {
  if (!info.isResourceRequest) return false;
  if (r.namespaces.length > 0 && !r.namespaces.includes(info.namespace)) return false;
  if (r.resources.length === 0) return true;
  const { resource, subresource } = info;
  const forms = subresource === '' ? [resource] : [`${resource}/${subresource}`, `*/${subresource}`];
  const all = new Set([...forms, '*', `${resource}/*`]);
  return r.resources.some(({ group, resources, resourceNames }) => {
    if (group !== info.group && group !== '*') return false;
    if (resources.length === 0) return true;
    if (resourceNames.length > 0 && !resourceNames.includes(info.name)) return false;
    return resources.some((wanted) => all.has(wanted));
  });
}
