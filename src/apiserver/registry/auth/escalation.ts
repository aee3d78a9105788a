import { text } from '../../../machinery/api/fields.ts';
import type { UserInfo } from '../../../machinery/api/identity.ts';
import { isObject, type KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { shortened } from '../../../machinery/status/cause-limit.ts';
import { badRequest, forbidden, notFound, plainError } from '../../../machinery/status/status.ts';
import { aggregate } from '../../../util/go-strings.ts';
import { onlyCollectionFields, question } from '../../admission/permission.ts';
import { authorize, isSuperuser } from '../../authz/index.ts';
import { grantsFor } from '../../authz/rbac.ts';
import type { RequestContext } from '../../context/context.ts';
import type { PolicyBundle } from '../../policy/bundle.ts';
import { type PolicyRule, policyRules } from '../../policy/rbac-index.ts';
import { requireName } from '../../resources/keys.ts';
import { coverage } from './coverage.ts';

const GROUP = 'rbac.authorization.k8s.io';
const everything: PolicyRule[] = [
  { verbs: ['*'], apiGroups: ['*'], resources: ['*'], resourceNames: [], nonResourceURLs: [] },
  { verbs: ['*'], apiGroups: [], resources: [], resourceNames: [], nonResourceURLs: ['*'] },
];

/** Released at this path. */
export const uncoveredRules = (owned: readonly PolicyRule[], wanted: readonly PolicyRule[]): PolicyRule[] =>
  coverage(owned, wanted).uncovered;

/** Joins the verbs of broken-down rules that differ in nothing else. */
function compact(rules: readonly PolicyRule[]): PolicyRule[] {
  const bySubject = new Map<string, PolicyRule>();
  const out: PolicyRule[] = [];
  for (const rule of rules) {
    if (rule.nonResourceURLs.length > 0) {
      out.push(rule);
      continue;
    }
    const key = JSON.stringify([rule.apiGroups, rule.resources, rule.resourceNames]);
    const known = bySubject.get(key);
    if (known !== undefined) known.verbs.push(...rule.verbs);
    else {
      const copy = { ...rule, verbs: [...rule.verbs] };
      bySubject.set(key, copy);
      out.push(copy);
    }
  }
  return out;
}

const list = (values: readonly string[]) => `[${values.map((v) => JSON.stringify(v)).join(' ')}]`;

const TOO_MANY =
  'the rules combine into too many permissions to compare with those of the user: split the role, or use the verb "escalate" or "bind"';

/** One long name may appear in every line. */
const abbreviated = (rule: PolicyRule): PolicyRule =>
  Object.fromEntries(
    Object.entries(rule).map(([key, values]: [string, string[]]) => [
      key,
      values.map((value) => shortened(value, 256)),
    ]),
  ) as unknown as PolicyRule;

function describeRule(rule: PolicyRule): string {
  const parts: [string, string[]][] = [
    ['APIGroups', rule.apiGroups],
    ['Resources', rule.resources],
    ['NonResourceURLs', rule.nonResourceURLs],
    ['ResourceNames', rule.resourceNames],
    ['Verbs', rule.verbs],
  ];
  const shown = parts.filter(([, values]) => values.length > 0).map(([name, values]) => `${name}:${list(values)}`);
  return `{${shown.join(', ')}}`;
}

/** Why the user may not grant these rules in the namespace, or undefined where it holds them all. */
function missingRights(
  user: UserInfo,
  namespace: string,
  wanted: readonly PolicyRule[],
  bundle: PolicyBundle,
  resource: string,
): string | undefined {
  // Many bindings may name one role.
  const roles = new Set<PolicyRule[]>();
  const faults: string[] = [];
  for (const { binding, rules } of grantsFor(bundle.rbac, user, namespace)) {
    if (rules === undefined) faults.push(`${resource}.${GROUP} ${JSON.stringify(binding.roleRef.name)} not found`);
    else roles.add(rules);
  }
  const { uncovered, complete } = coverage([...roles].flat(), wanted);
  if (uncovered.length === 0) return complete ? undefined : TOO_MANY;
  const missing = uncovered.map(abbreviated);
  const lines = [...new Set(compact(missing).map(describeRule))].sort();
  if (!complete) lines.push('...');
  const who = `user ${JSON.stringify(user.name)} (groups=${list(user.groups)})`;
  const resolution = faults.length === 0 ? '' : `; resolution errors: [${aggregate(faults)}]`;
  return `${who} is attempting to grant RBAC permissions not currently held:\n${lines.join('\n')}${resolution}`;
}

function hasAggregation(object: KubeObject | undefined): boolean {
  const rule = object?.aggregationRule;
  return isObject(rule) && Array.isArray(rule.clusterRoleSelectors) && rule.clusterRoleSelectors.length > 0;
}

interface Check {
  ctx: RequestContext;
  object: KubeObject;
  old: KubeObject | undefined;
}

async function may(check: Check, bundle: PolicyBundle, verb: string, resource: string, name: string): Promise<boolean> {
  const { ctx } = check;
  const attributes = question(ctx, { verb, group: GROUP, resource, namespace: ctx.info.namespace, name });
  return (await authorize(attributes, ctx.policy.data(bundle))).decision === 'allow';
}

async function checkRole(check: Check, bundle: PolicyBundle): Promise<void> {
  const { ctx, object, old } = check;
  const { resource, namespace } = ctx.info;
  if (await may(check, bundle, 'escalate', resource, ctx.info.name)) return;
  const refuse = (why: string) => forbidden({ group: GROUP, name: resource }, object.metadata.name ?? '', why);
  const why = missingRights(ctx.user, namespace, policyRules(object.rules), bundle, resource);
  if (why !== undefined) throw refuse(why);
  const aggregates = resource === 'clusterroles' && (hasAggregation(object) || hasAggregation(old));
  if (aggregates && missingRights(ctx.user, namespace, everything, bundle, resource) !== undefined) {
    throw refuse('must have cluster-admin privileges to use the aggregationRule');
  }
}

async function checkBinding(check: Check, bundle: PolicyBundle): Promise<void> {
  const { ctx, object } = check;
  const { resource, namespace } = ctx.info;
  const roleRef = isObject(object.roleRef) ? object.roleRef : {};
  const [kind, name] = [text(roleRef.kind), text(roleRef.name)];
  const roleResource = kind === 'Role' ? 'roles' : 'clusterroles';
  if (await may(check, bundle, 'bind', roleResource, name)) return;
  if (kind === 'Role' && namespace === '') throw badRequest('Namespace parameter required.');
  if (kind !== 'Role' && kind !== 'ClusterRole') {
    throw plainError(`unsupported role reference kind: ${JSON.stringify(kind)}`);
  }
  requireName(name);
  const rules = bundle.rbac.rules(kind === 'Role' ? namespace : '', name);
  if (rules === undefined) throw notFound({ group: GROUP, name: resource }, name);
  const why = missingRights(ctx.user, namespace, rules, bundle, resource);
  if (why !== undefined) throw forbidden({ group: GROUP, name: resource }, object.metadata.name ?? '', why);
}

const checks: Record<string, (check: Check, bundle: PolicyBundle) => Promise<void>> = {
  roles: checkRole,
  clusterroles: checkRole,
  rolebindings: checkBinding,
  clusterrolebindings: checkBinding,
};

/**
 * Keeps users from granting what they do not hold. To be called before each create (`old` undefined) and update of an
 * RBAC object is validated and stored; it does nothing for other resources. Throws 403 listing the missing rules, 404
 * for a binding to a role that is missing, or 400 for a cluster-wide one to a role of a namespace; the verbs `escalate` and `bind` and system:masters lift it.
 */
export async function checkEscalation(
  ctx: RequestContext,
  resource: Resource,
  object: KubeObject,
  old: KubeObject | undefined,
): Promise<void> {
  const check =
    resource.group === GROUP && Object.hasOwn(checks, resource.resource) ? checks[resource.resource] : undefined;
  if (check === undefined || isSuperuser(ctx.user)) return;
  if (old !== undefined && onlyCollectionFields(object, old)) return;
  await ctx.policy.decide((bundle) => check({ ctx, object, old }, bundle));
}
