import { isEnabled } from '../../../machinery/api/features.ts';
import { atPath, objectAt, objectsAt, pathKeys } from '../../../machinery/api/fields.ts';
import {
  deepCopy,
  deepEqual,
  isObject,
  type JsonObject,
  type KubeObject,
  setKey,
} from '../../../machinery/api/object.ts';
import type { ReplicasPaths, Resource } from '../../../machinery/api/resource.ts';
import { withManagedFields } from '../../../machinery/apply/managed-fields.ts';
import { managedFieldsFromScale, managedFieldsOfScale } from '../../../machinery/apply/scale.ts';
import { validateMetadata } from '../../../machinery/meta/metadata.ts';
import {
  badRequest,
  causes,
  conflict,
  internalError,
  invalid,
  notFound,
  plainError,
} from '../../../machinery/status/status.ts';
import { ownValue } from '../../../util/own.ts';
import { admit } from '../../admission/chain.ts';
import { readBody, readObject } from '../../context/body.ts';
import type { RequestContext } from '../../context/context.ts';
import { writeOptions } from '../../request/options.ts';
import { checkName, createAuthorizer, expectedOf, scopeOf } from '../../resources/endpoint.ts';
import { keyOf } from '../../resources/keys.ts';
import { managed } from '../../resources/managers.ts';
import { attributesOf, ensureNamespace, readConfirmed, type Scope } from '../../resources/scope.ts';
import { applyPatch, patchKind } from '../patch.ts';
import { formOf, presenterOf, respond, toObject } from '../present.ts';
import { refuseExport } from '../read.ts';
import { type Update, updateObject } from '../update.ts';

/** The row of a resource's scale: the same names, another kind. */
function scaleRow({ custom: _, ...resource }: Resource): Resource {
  return { ...resource, group: 'autoscaling', version: 'v1', groupVersion: 'autoscaling/v1', kind: 'Scale' };
}

const specPathOf = (resource: Resource): string => resource.custom?.scale?.specReplicasPath ?? 'spec.replicas';
const replicasPaths = ({ custom, groupVersion }: Resource): ReplicasPaths =>
  custom?.replicasPaths ?? { [groupVersion]: 'spec.replicas' };

/** A label selector as text, requirements in the order of their keys. */
export function selectorText(selector: JsonObject): string {
  const terms = Object.entries(objectAt(selector, 'matchLabels')).map(([key, value]) => [
    key,
    `${key}=${String(value)}`,
  ]);
  for (const { key, operator, values } of objectsAt(selector, 'matchExpressions')) {
    const list = Array.isArray(values) ? values.map(String).sort().join(',') : '';
    const forms: Record<string, string> = {
      In: `${key} in (${list})`,
      NotIn: `${key} notin (${list})`,
      Exists: `${key}`,
      DoesNotExist: `!${key}`,
    };
    terms.push([String(key), ownValue(forms, String(operator)) ?? '']);
  }
  return terms
    .sort(([a = ''], [b = '']) => (a < b ? -1 : a > b ? 1 : 0))
    .map(([, text]) => text)
    .join(',');
}

function selectorOf(resource: Resource, parent: KubeObject): string {
  const { labelSelectorPath } = resource.custom?.scale ?? {};
  if (resource.custom !== undefined) {
    const text = labelSelectorPath === undefined ? undefined : atPath(parent, pathKeys(labelSelectorPath));
    return typeof text === 'string' ? text : '';
  }
  const selector = objectAt(objectAt(parent, 'spec'), 'selector');
  return selectorText(resource.resource === 'replicationcontrollers' ? { matchLabels: selector } : selector);
}

const lacksReplicas = (resource: Resource, parent: KubeObject): boolean =>
  resource.custom !== undefined && atPath(parent, pathKeys(specPathOf(resource))) === undefined;

/** Throws 500 where a custom resource has no replicas to show. */
function requireReplicas(resource: Resource, parent: KubeObject): void {
  if (!lacksReplicas(resource, parent)) return;
  throw internalError(`the spec replicas field ${JSON.stringify(specPathOf(resource))} does not exist`);
}

/** The Scale that a parent shows. */
function scaleOf(resource: Resource, parent: KubeObject): KubeObject {
  const replicas = atPath(parent, pathKeys(specPathOf(resource)));
  const current = atPath(parent, pathKeys(resource.custom?.scale?.statusReplicasPath ?? 'status.replicas'));
  const selector = selectorOf(resource, parent);
  const { name, namespace, uid, resourceVersion, creationTimestamp } = parent.metadata;
  return {
    kind: 'Scale',
    apiVersion: 'autoscaling/v1',
    metadata: {
      ...(name === undefined ? {} : { name }),
      ...(namespace === undefined ? {} : { namespace }),
      ...(uid === undefined ? {} : { uid }),
      ...(resourceVersion === undefined ? {} : { resourceVersion }),
      ...(creationTimestamp === undefined ? {} : { creationTimestamp }),
    },
    spec: replicas === undefined || replicas === 0 ? {} : { replicas },
    status: { replicas: current ?? 0, ...(selector === '' ? {} : { selector }) },
  };
}

function withReplicas(resource: Resource, parent: KubeObject, scale: KubeObject): KubeObject {
  const out = deepCopy(parent);
  const path = pathKeys(specPathOf(resource));
  let target: JsonObject = out;
  for (const key of path.slice(0, -1)) {
    if (!isObject(atPath(target, [key]))) setKey(target, key, {});
    target = target[key] as JsonObject;
  }
  setKey(target, path.at(-1)!, objectAt(scale, 'spec').replicas ?? 0);
  const version = scale.metadata.resourceVersion;
  if (version === undefined && resource.custom === undefined) delete out.metadata.resourceVersion;
  else if (version !== undefined) out.metadata.resourceVersion = version;
  const entries = managedFieldsFromScale(
    parent.metadata.managedFields ?? [],
    scale.metadata.managedFields ?? [],
    resource.groupVersion,
    replicasPaths(resource),
  );
  if (entries.length === 0) delete out.metadata.managedFields;
  else out.metadata.managedFields = entries;
  return out;
}

/** What upstream shows an update in place of replicas that a custom resource lacks. */
const UNSET_REPLICAS = -(2 ** 31);

function validateScale({ ctx, resource, name }: Scope, scale: KubeObject, parent: KubeObject): void {
  const replicas = objectAt(scale, 'spec').replicas ?? 0;
  if (resource.custom !== undefined) {
    if (replicas !== UNSET_REPLICAS) return;
    throw badRequest(`the spec replicas field ${JSON.stringify(specPathOf(resource))} cannot be empty`);
  }
  const faults = isEnabled(ctx.config, 'ScaleMetadataIgnored')
    ? []
    : validateMetadata({ ...resource, group: '', resource: 'scales' }, scale);
  if (Number(replicas) < 0)
    faults.push(causes.invalid('spec.replicas', replicas, 'must be greater than or equal to 0'));
  if (faults.length > 0) throw invalid({ group: 'autoscaling', name: 'Scale' }, name, faults);
  const { uid } = scale.metadata;
  if (!uid || uid === parent.metadata.uid) return;
  const why = `Precondition failed: UID in precondition: ${uid}, UID in object meta: ${parent.metadata.uid}`;
  throw conflict({ group: resource.group, name: `${resource.resource}/scale` }, name, why);
}

/** How a change of the Scale changes its parent. */
function parentTransform(scope: Scope, change: (scale: KubeObject) => KubeObject): Update['transform'] {
  const { resource } = scope;
  return async (parent) => {
    const shown = scaleOf(resource, parent!);
    if (lacksReplicas(resource, parent!)) shown.spec = { replicas: UNSET_REPLICAS };
    const owners = managedFieldsOfScale(parent!.metadata.managedFields ?? [], replicasPaths(resource));
    if (owners.length > 0) shown.metadata.managedFields = owners;
    const scale = change(shown);
    await admit(scope.ctx.plugins, attributesOf(scope, 'UPDATE', scale, shown));
    validateScale(scope, scale, parent!);
    return withReplicas(resource, parent!, scale);
  };
}

/** GET, PUT and PATCH of a resource's scale. */
export async function serveScale(ctx: RequestContext, resource: Resource, verb: string): Promise<Response> {
  const row = scaleRow(resource);
  // the forms and columns of a custom resource's scale are its own
  const shown = resource.custom === undefined ? row : { ...row, custom: resource.custom };
  const form = formOf(ctx, shown, false);
  const answer = (parent: KubeObject) => {
    requireReplicas(resource, parent);
    return respond(ctx, presenterOf(ctx, shown, form).object(scaleOf(resource, parent)), form.contentType);
  };
  if (verb === 'get') {
    refuseExport(ctx);
    return answer(await currentParent(ctx, resource));
  }
  const [scope, update] = verb === 'patch' ? await patchOf(ctx, resource, row) : await putOf(ctx, resource, row);
  const { object, record } = await updateObject(scope, update);
  if (record !== undefined) object.metadata.resourceVersion = String(record.modRevision);
  return answer(object);
}

async function currentParent(ctx: RequestContext, resource: Resource): Promise<KubeObject> {
  const { namespace, name } = ctx.info;
  const record = await readConfirmed(ctx, keyOf(resource, namespace, name));
  if (record === undefined) throw notFound({ group: resource.group, name: resource.resource }, name);
  return toObject(resource, record);
}

/**
 * Applying to the scale of a custom resource: upstream cannot convert the result, so that all but conflicts and what
 * changes nothing is refused.
 */
function appliedToCustom(apply: (scale: KubeObject) => KubeObject, shown: KubeObject): KubeObject {
  const refuse = (what: string) =>
    plainError(`${what} to proper version: request to convert CR to an invalid group/version: autoscaling/v1`);
  if (!shown.metadata.managedFields?.length) {
    const live = 'failed to convert live object (/; autoscaling/v1, Kind=Scale)';
    throw refuse(`failed to create manager for existing fields: ${live}`);
  }
  const scale = apply(shown);
  if (deepEqual(withManagedFields(scale, undefined), withManagedFields(shown, undefined))) return scale;
  throw refuse(`failed to convert new object (/${shown.metadata.name}; autoscaling/v1, Kind=Scale)`);
}

async function patchOf(ctx: RequestContext, resource: Resource, row: Resource): Promise<[Scope, Update]> {
  const kind = patchKind(ctx.request, resource);
  const bytes = await readBody(ctx.request);
  const options = writeOptions(ctx.url.searchParams, 'PatchOptions', kind === 'apply');
  const scope = scopeOf(ctx, resource, 'scale', options);
  const apply = applyPatch({ ...scope, resource: row }, kind, bytes, options);
  const isHalf = kind === 'apply' && resource.custom !== undefined;
  const patch = isHalf ? (shown: KubeObject) => appliedToCustom(apply, shown) : apply;
  const shows = (parent: KubeObject) => scaleOf(resource, parent);
  return [scope, { transform: parentTransform(scope, patch), shows, authorizeCreate: createAuthorizer(scope) }];
}

async function putOf(ctx: RequestContext, resource: Resource, row: Resource): Promise<[Scope, Update]> {
  const options = writeOptions(ctx.url.searchParams, 'UpdateOptions');
  const body = (await readObject(ctx, expectedOf(resource, 'scale'), options.fieldValidation)) as KubeObject;
  body.metadata ??= {};
  const scope = scopeOf(ctx, resource, 'scale', options);
  ensureNamespace(scope, body);
  checkName(scope, body);
  const own: Scope = { ...scope, resource: row };
  const { uid } = body.metadata;
  return [
    scope,
    {
      transform: parentTransform(scope, (shown) => managed(own, options, shown, deepCopy(body))),
      shows: (parent) => scaleOf(resource, parent),
      ...(uid === undefined ? {} : { uid }),
    },
  ];
}
