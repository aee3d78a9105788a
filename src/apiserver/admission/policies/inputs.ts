import { isEnabled } from '../../../machinery/api/features.ts';
import { at } from '../../../machinery/api/fields.ts';
import { type UserInfo, userToJson } from '../../../machinery/api/identity.ts';
import { isObject, type JsonObject, type JsonValue, type KubeObject } from '../../../machinery/api/object.ts';
import { releaseOf } from '../../../machinery/api/releases.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import type { Bindings, Decide } from '../../../machinery/cel/expressions.ts';
import { dynValue } from '../../../machinery/cel/json-values.ts';
import { authorizerValue, type Decisions, requestResourceValue } from '../../../machinery/cel/library/authorizer.ts';
import { typedValue } from '../../../machinery/cel/typed-values.ts';
import type { Value } from '../../../machinery/cel/values.ts';
import { fieldRequirements } from '../../authz/attributes.ts';
import { authorize } from '../../authz/index.ts';
import type { Attributes, RequestContext } from '../../context/context.ts';
import type { Attributes as AccessAttributes } from '../../policy/authorizer.ts';
import { parseLabelSelector, unlessMalformed } from '../../request/selectors.ts';
import { operationOptions } from '../operation-options.ts';
import type { Versioned } from '../versions.ts';

/** Variables of admission expressions (k8s.io/apiserver, pkg/admission/plugin/cel/activation.go). */

/** Without fields that are empty. */
function filled(object: Readonly<Record<string, JsonValue | undefined>>): JsonObject {
  const entries = Object.entries(object).filter(([, value]) => value !== undefined && value !== '');
  return Object.fromEntries(entries) as JsonObject;
}

/** The kind of what a request brings: the resource's, or that of a subresource that has its own. */
function kindOf(row: Resource, subresource: string): JsonObject {
  const { group, version, kind } = row.subresources.get(subresource) ?? row;
  return { group, version, kind };
}
const resourceOf = ({ group, version, resource }: Resource): JsonObject => ({ group, version, resource });

/** The AdmissionRequest that expressions see; `row` is what the request was matched as. */
export function requestOf(attributes: Attributes, row: Resource): JsonObject {
  const { ctx, resource, subresource, name, namespace, operation, dryRun, object } = attributes;
  return filled({
    kind: kindOf(row, subresource),
    resource: resourceOf(row),
    subResource: subresource,
    requestKind: kindOf(resource, subresource),
    requestResource: resourceOf(resource),
    requestSubResource: subresource,
    name: name || (object?.metadata.name ?? ''),
    namespace,
    operation,
    userInfo: userToJson(ctx.user),
    dryRun,
    options: operationOptions(attributes),
  });
}

const NAMESPACE_METADATA = [
  'name',
  'generateName',
  'namespace',
  'uid',
  'resourceVersion',
  'generation',
  'creationTimestamp',
  'deletionTimestamp',
  'deletionGracePeriodSeconds',
  'labels',
  'annotations',
  'finalizers',
];

/** The parts of a namespace that expressions see. */
function namespaceOf(namespace: KubeObject | undefined): JsonValue {
  if (namespace === undefined) return null;
  const metadata = Object.fromEntries(
    NAMESPACE_METADATA.map((key) => [key, at(namespace, 'metadata', key)] as const).filter(([, v]) => v !== undefined),
  ) as JsonObject;
  return { metadata, spec: namespace.spec ?? {}, status: namespace.status ?? {} };
}

/** An object as expressions see it. */
function objectValue({ ctx }: Attributes, json: JsonValue | undefined, groupVersion?: string, kind?: string): Value {
  if (!isObject(json)) return null;
  if (groupVersion === undefined || kind === undefined || !isEnabled(ctx.config, 'CelTypedObjects'))
    return dynValue(json);
  return typedValue(json, groupVersion, kind, releaseOf(ctx.config));
}

function requestValue(attributes: Attributes, row: Resource, resource: Resource): Value {
  const request = {
    uid: '',
    ...requestOf(attributes, row),
    resource: resourceOf(resource),
    object: null,
    oldObject: null,
  };
  return objectValue(attributes, request, 'admission.k8s.io/v1', 'AdmissionRequest');
}

/** Match conditions see no namespace, and the resource that was requested instead of the one that matched. */
export const conditionBindings = (bindings: Bindings, attributes: Attributes, row: Resource): Bindings => ({
  ...bindings,
  namespaceObject: null,
  ...(row !== attributes.resource && { request: requestValue(attributes, row, attributes.resource) }),
});

/** What the variables of one invocation are. */
export interface Input {
  attributes: Attributes;
  row: Resource;
  /** In the version of `row`. */
  objects: Versioned;
  params: KubeObject | undefined;
  namespace: KubeObject | undefined;
  decisions: Decisions;
  /** Whether the objects are plain JSON in every release. */
  untyped?: boolean;
}

/** All variables of an invocation but `variables`. */
export function bindingsOf({ attributes, row, objects, params, namespace, decisions, untyped }: Input): Bindings {
  const { resource, subresource, name } = attributes;
  const own = {
    group: resource.group,
    resource: resource.resource,
    subresource,
    namespace: attributes.namespace,
    name,
  };
  const shown = (object: KubeObject | undefined) =>
    objectValue(attributes, object, untyped ? undefined : object?.apiVersion, object?.kind);
  return {
    object: shown(objects.object),
    oldObject: shown(objects.old),
    params: params === undefined ? null : dynValue(params),
    request: requestValue(attributes, row, row),
    namespaceObject: objectValue(attributes, namespaceOf(namespace), 'v1', 'Namespace'),
    authorizer: authorizerValue(decisions),
    'authorizer.requestResource': requestResourceValue(decisions, own),
  };
}

const serviceAccount = (namespace: string, name: string): UserInfo => ({
  name: `system:serviceaccount:${namespace}:${name}`,
  groups: ['system:serviceaccounts', `system:serviceaccounts:${namespace}`],
  extra: {},
});

/** Answers the checks of expressions from the authorizers. */
export const deciderOf =
  (ctx: RequestContext): Decide =>
  async ({ serviceAccount: account, path, fieldSelector, labelSelector, ...query }) => {
    const user = account === undefined ? ctx.user : serviceAccount(account.namespace, account.name);
    const attributes: AccessAttributes = {
      ...query,
      user,
      path: path ?? '',
      isResourceRequest: path === undefined,
      version: path === undefined ? '*' : '',
      ...(fieldSelector === '' ? {} : { fieldSelector: fieldRequirements(fieldSelector) }),
      ...(labelSelector === '' ? {} : { labelSelector: unlessMalformed(parseLabelSelector, labelSelector) ?? [] }),
    };
    const verdict = await authorize(attributes, ctx.policy.data());
    return { allowed: verdict.decision === 'allow', reason: verdict.reason, error: verdict.error ?? '' };
  };
