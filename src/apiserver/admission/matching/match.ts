import { isEnabled } from '../../../machinery/api/features.ts';
import { mapOf, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import { perRelease, releaseOf } from '../../../machinery/api/releases.ts';
import { type CustomResource, knownApis, type Resource } from '../../../machinery/api/resource.ts';
import { notFound, StatusError } from '../../../machinery/status/status.ts';
import { isServed } from '../../config/served-apis.ts';
import type { Attributes } from '../../context/context.ts';
import { builtinRow, lookUp } from '../lookup.ts';
import { isReview } from './reviews.ts';
import { matchedRow, type Rule, readRules } from './rules.ts';
import { type Labels, type LabelTest, labelTest } from './selectors.ts';

/** What a webhook, policy or binding asks for, read once. */
export interface Match {
  /** Empty: every resource. */
  rules: readonly Rule[];
  exclude: readonly Rule[];
  namespaces: LabelTest | undefined;
  objects: LabelTest | undefined;
  /** Whether other versions of the same resource count (matchPolicy Equivalent). */
  equivalent: boolean;
}

/** Reads `matchConstraints` or `matchResources` of a policy; its rules may be left out, and then ask for everything. */
export const readMatch = (resources: JsonObject): Match => ({
  rules: readRules(resources.resourceRules),
  exclude: readRules(resources.excludeResourceRules),
  namespaces: labelTest(resources.namespaceSelector),
  objects: labelTest(resources.objectSelector),
  equivalent: text(resources.matchPolicy) !== 'Exact',
});

const byPrefix = perRelease(
  (release): ReadonlyMap<string, readonly Resource[]> =>
    Map.groupBy(
      [...knownApis(release).values()]
        .flatMap((rows) => [...rows.values()])
        .filter(({ storage }) => storage !== undefined),
      ({ storage }) => storage!.prefix,
    ),
);

/** Includes versions that are not served, so that a rule for a retired version keeps applying. */
function customVersions(resource: Resource, custom: CustomResource): readonly Resource[] {
  return [...custom.versions].map(([version, subresources]): Resource => {
    const groupVersion = `${resource.group}/${version}`;
    const schema = custom.schemas.get(groupVersion);
    return { ...resource, version, groupVersion, subresources, custom: { ...custom, schema } };
  });
}

/** The versions and groups that have the same objects and the request's subresource. */
function equivalentRows({ ctx, resource, subresource }: Attributes): readonly Resource[] {
  const all = resource.custom
    ? customVersions(resource, resource.custom)
    : (byPrefix(releaseOf(ctx.config)).get(resource.storage?.prefix ?? '') ?? []).filter((row) =>
        isServed(ctx.config, row.groupVersion, row.resource),
      );
  return subresource === '' ? all : all.filter(({ subresources }) => subresources.has(subresource));
}

/** The namespace of an existing object is gone. A selector must not take that for a namespace without labels. */
export class MissingNamespaceError extends StatusError {}

const namespaceRow = builtinRow('v1', 'namespaces');
const isNamespace = ({ resource }: Attributes) => resource.group === '' && resource.resource === 'namespaces';
const labelsOf = (object: KubeObject | undefined): Labels => mapOf(object?.metadata.labels as JsonValue | undefined);

/** The namespace of a request, read once for all that ask during it. Throws {@link MissingNamespaceError}. */
export class NamespaceReader {
  readonly #attributes: Attributes;
  #found: Promise<KubeObject> | undefined;

  constructor(attributes: Attributes) {
    this.#attributes = attributes;
  }

  read(): Promise<KubeObject> {
    const { ctx, namespace } = this.#attributes;
    this.#found ??= lookUp(ctx, namespaceRow, '', namespace).then((found) => {
      if (found !== undefined) return found;
      throw new MissingNamespaceError(notFound({ group: '', name: 'namespaces' }, namespace).status);
    });
    return this.#found;
  }

  /** Labels that a namespaceSelector looks at; a namespace that is being written has its new ones. */
  async labels(): Promise<Labels> {
    const { object, operation, subresource } = this.#attributes;
    if (isNamespace(this.#attributes) && subresource === '' && operation !== 'DELETE') return labelsOf(object);
    return labelsOf(await this.read());
  }
}

/**
 * The row as which a request is asked for; `undefined` where it is not. Selectors are only looked at where the rules
 * ask for it.
 */
export async function matchRequest(
  match: Match,
  attributes: Attributes,
  namespace: NamespaceReader,
): Promise<Resource | undefined> {
  const { resource, object, old } = attributes;
  const equivalents = () => (match.equivalent ? equivalentRows(attributes) : []);
  const row = match.rules.length === 0 ? resource : matchedRow(match.rules, attributes, equivalents);
  if (row === undefined) return undefined;
  if (match.exclude.length > 0 && matchedRow(match.exclude, attributes, equivalents) !== undefined) return undefined;
  const { objects, namespaces } = match;
  const isSelected = (one: KubeObject | undefined) => one !== undefined && (objects?.(labelsOf(one)) ?? true);
  // The options of a connection have no metadata, so no selector matches them.
  if (objects !== undefined && attributes.operation === 'CONNECT') return undefined;
  if (objects !== undefined && !isSelected(object) && !isSelected(old)) return undefined;
  const hasNamespace = attributes.namespace !== '' || isNamespace(attributes);
  if (namespaces === undefined || !hasNamespace) return row;
  return namespaces(await namespace.labels()) ? row : undefined;
}

const POLICY_RESOURCES: ReadonlySet<string> = new Set([
  'validatingadmissionpolicies',
  'validatingadmissionpolicybindings',
  'mutatingadmissionpolicies',
  'mutatingadmissionpolicybindings',
]);
const WEBHOOK_RESOURCES: ReadonlySet<string> = new Set([
  'validatingwebhookconfigurations',
  'mutatingwebhookconfigurations',
]);

const isAmong = (resources: ReadonlySet<string>, { group, resource }: Resource): boolean =>
  group === 'admissionregistration.k8s.io' && resources.has(resource);

/** Whether webhooks skip a request. They must not be able to block the repair of any admission configuration. */
export const isExempt = ({ ctx, resource }: Attributes): boolean =>
  isAmong(POLICY_RESOURCES, resource) ||
  isAmong(WEBHOOK_RESOURCES, resource) ||
  (isReview(resource.group, resource.resource) && isEnabled(ctx.config, 'ExcludeAdmissionWebhookVirtualResources'));

/** Whether policies skip a request. Unlike webhooks, they do apply to webhook configurations. */
export const isExemptFromPolicies = ({ resource }: Attributes): boolean =>
  isAmong(POLICY_RESOURCES, resource) || isReview(resource.group, resource.resource);
