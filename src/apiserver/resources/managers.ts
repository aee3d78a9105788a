import { convertTo } from '../../machinery/api/conversion.ts';
import { type KubeObject, omitEmpty } from '../../machinery/api/object.ts';
import { type CustomResource, knownApis, type Resource } from '../../machinery/api/resource.ts';
import { builtinKind, customKind, type KindType } from '../../machinery/apply/kind-type.ts';
import {
  type FieldManagerOptions,
  managerOf,
  type OtherVersion,
  updateManagedFields,
  withManagedFields,
} from '../../machinery/apply/managed-fields.ts';
import { mapsWithNullBytes } from '../../machinery/codec/decoder.ts';
import type { WriteOptions } from '../request/options.ts';
import { inVersion } from './custom.ts';
import type { Scope } from './scope.ts';
import { strategyOf } from './strategy.ts';

/** The merge type of a resource's kind. */
export function kindTypeOf(resource: Resource): KindType {
  if (resource.custom !== undefined) {
    return customKind(resource.custom.schema, resource.custom.preserveUnknownFields);
  }
  const kind = builtinKind(resource.groupVersion, resource.kind, resource.release);
  if (kind === undefined) throw new TypeError(`${resource.groupVersion} ${resource.kind} has no schema`);
  return kind;
}

/** Who writes: the manager that the request names, else what its user agent is called. */
function managerName(scope: Scope, options: Pick<WriteOptions, 'fieldManager'>): string {
  return options.fieldManager || managerOf(scope.ctx.request.headers.get('user-agent') ?? '');
}

/** Another version of a custom resource; `unreadable` where only a webhook could convert to it. */
function otherCustomVersion(resource: Resource, custom: CustomResource, groupVersion: string) {
  if (!custom.schemas.has(groupVersion)) return 'invalid';
  if (custom.conversion !== undefined) return 'unreadable';
  const to = (apiVersion: string) => (object: KubeObject) => inVersion(resource, object, apiVersion);
  const kind = customKind(custom.schemas.get(groupVersion), custom.preserveUnknownFields);
  return { kind, convert: to(groupVersion), back: to(resource.groupVersion) };
}

/** A conversion passes through Go's types, which keep no null and no empty map or list in metadata. */
function withoutEmptyMeta(object: KubeObject): KubeObject {
  const isSet = ([, value]: [string, unknown]): boolean =>
    typeof value !== 'object' || Object.keys(value ?? {}).length > 0;
  return { ...object, metadata: Object.fromEntries(Object.entries(object.metadata ?? {}).filter(isSet)) };
}

function otherVersion(resource: Resource): FieldManagerOptions['otherVersion'] {
  const { custom } = resource;
  if (custom !== undefined) return (groupVersion) => otherCustomVersion(resource, custom, groupVersion);
  return (groupVersion): OtherVersion | undefined => {
    const row = knownApis(resource.release!).get(groupVersion)?.get(resource.resource);
    // upstream's managers know no versions of another group: who wrote an event there owns nothing here
    if (row === undefined || row.group !== resource.group) return undefined;
    return {
      kind: kindTypeOf(row),
      convert: (object) => omitEmpty(convertTo(withoutEmptyMeta(object), groupVersion)),
      back: (object) => convertTo(object, resource.groupVersion),
    };
  };
}

/** Paths that an endpoint drops, so that no one who writes them there owns them. */
function resetFieldsOf(resource: Resource, subresource: string): Readonly<Record<string, readonly string[]>> {
  if (resource.custom === undefined) return strategyOf(resource, subresource).resetFields;
  if (subresource === 'status') {
    return Object.fromEntries([...resource.custom.schemas.keys()].map((version) => [version, ['metadata', 'spec']]));
  }
  return resource.subresources.has('status') ? { [resource.groupVersion]: ['status'] } : {};
}

/** What the field manager needs to know of a write. */
export function fieldManagerOptions(scope: Scope, options: Pick<WriteOptions, 'fieldManager'>): FieldManagerOptions {
  const { ctx, resource, subresource } = scope;
  return {
    manager: managerName(scope, options),
    groupVersion: resource.groupVersion,
    subresource,
    now: ctx.now(),
    features: ctx.config,
    kind: kindTypeOf(resource),
    resetFields: resetFieldsOf(resource, subresource),
    otherVersion: otherVersion(resource),
  };
}

/** The object with the managed fields that this write leaves behind. `decoded` is what it is a copy of. */
export function managed(
  scope: Scope,
  options: Pick<WriteOptions, 'fieldManager'>,
  live: KubeObject | undefined,
  object: KubeObject,
  decoded: KubeObject = object,
): KubeObject {
  const asSent = mapsWithNullBytes(decoded);
  const tracked = updateManagedFields(
    live,
    asSent ? { ...object, ...asSent } : object,
    fieldManagerOptions(scope, options),
  );
  return asSent ? withManagedFields(object, tracked.metadata.managedFields) : tracked;
}
