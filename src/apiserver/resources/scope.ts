import { toStorage } from '../../machinery/api/conversion.ts';
import { groupOf } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { estimateValues, gainsTooManyValues, MAX_VALUES, tooManyValues } from '../../machinery/codec/limits.ts';
import { encodeStored } from '../../machinery/codec/stored.ts';
import { badRequest, type StatusError, type Subject } from '../../machinery/status/status.ts';
import type { Condition, Operation, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { alignedLifetime } from '../../protocol/storage/lifetime.ts';
import { runsWorkloads } from '../config/fields/workloads.ts';
import type { Attributes, RequestContext } from '../context/context.ts';
import type { WriteOptions } from '../request/options.ts';
import { CLUSTERS_PREFIX } from '../tenants/cluster-resource.ts';
import { customToStorage, encodeCustom } from './custom.ts';
import { etcdRequestBytes, exceedsEtcdLimit, tooLargeForEtcd } from './etcd-limit.ts';
import { clusterWork, kubeconfigSecretWork, recordMeta, ttlOf, workOfDelete, workOfPut } from './meta.ts';
import { workloadWork } from './workload-triggers/index.ts';
import { withSharedOwnerCheck } from './workload-triggers/owners.ts';

export const OPTIMISTIC_LOCK =
  'the object has been modified; please apply your changes to the latest version and try again';

/** The endpoint and the object that a write goes to. */
export interface Scope {
  ctx: RequestContext;
  resource: Resource;
  /** Empty for the object itself. */
  subresource: string;
  namespace: string;
  /** Empty while the object has none. */
  name: string;
  options: Pick<WriteOptions, 'dryRun'>;
  /** A deletion that admission sees without a name (of a whole collection), or not at all (the server's own). */
  deletion?: 'collective' | 'own';
  /** A server-side apply. */
  isApply?: boolean;
}

/** What a write left behind. `record`: as stored; absent where nothing was (dry run) or the object went. */
export interface Written {
  object: KubeObject;
  record?: StoredRecord;
}

/** More to commit in the same batch, for allocations. */
export interface Companions {
  conditions: Condition[];
  operations: Operation[];
  /** The rejection for one of these conditions. Without one, the write is retried. */
  refused: (failed: Condition) => StatusError | undefined;
}

/** Fills in what is allocated to an object, in place, and says what must commit with it. */
export type Allocate = (object: KubeObject, old: KubeObject | undefined) => Promise<Companions | undefined>;

/** Error subject: the plural of the resource. */
export const subject = ({ resource }: Pick<Scope, 'resource'>): Subject => ({
  group: resource.group,
  name: resource.resource,
});
/** Error subject of invalid objects: the kind, which a custom object may say wrongly. */
export const kindSubject = ({ resource }: Pick<Scope, 'resource'>, object?: KubeObject): Subject => ({
  group: groupOf((resource.custom ? object?.apiVersion : resource.storage?.apiVersion) ?? resource.groupVersion),
  name: object?.kind ?? resource.kind,
});

/** Makes the object's namespace the request's. Throws 400 where the object names another. */
export function ensureNamespace(scope: Pick<Scope, 'resource' | 'namespace'>, object: KubeObject): void {
  const expected = scope.resource.namespaced ? scope.namespace : '';
  const { namespace = '' } = object.metadata;
  if (namespace === expected) {
    if (namespace === '') delete object.metadata.namespace;
    return;
  }
  if (namespace !== '' && expected !== '') {
    throw badRequest('the namespace of the provided object does not match the namespace sent on the request');
  }
  if (expected === '') delete object.metadata.namespace;
  else object.metadata.namespace = expected;
}

/** Attributes of an admission of this write. */
export function attributesOf(
  scope: Scope,
  operation: Attributes['operation'],
  object: KubeObject | undefined,
  old: KubeObject | undefined,
): Attributes {
  const { ctx, resource, subresource, name, options } = scope;
  const namespace = resource.group === '' && resource.resource === 'namespaces' ? name : scope.namespace;
  return { ctx, resource, subresource, operation, namespace, name, object, old, dryRun: options.dryRun };
}

function encode(scope: Scope, object: KubeObject) {
  const { resource } = scope;
  if (resource.custom !== undefined) return encodeCustom(resource, customToStorage(resource, object));
  const stored = toStorage(object, resource);
  const { value, tag } = encodeStored(stored);
  return { value, meta: recordMeta(resource, stored, tag) };
}

/**
 * Encodes an object within the limits on size (500) and on values (413), so that what is stored can be sent back. Where it
 * would fit without its managed fields, it loses them, as upstream's second try does; an apply gets no such try for size.
 * The size binds neither a dry run, nor a deletion, nor an object that is already larger.
 */
function encodeWithinLimit(scope: Scope, key: string, object: KubeObject, old: KubeObject | undefined) {
  const encoded = encode(scope, object);
  const bytes = etcdRequestBytes(scope.resource, key, object, encoded, old !== undefined);
  const isTooLong = exceedsEtcdLimit(bytes) && !scope.options.dryRun && !isExemptFromSize(scope, key, object, old);
  const mayBeTooDense = encoded.value.byteLength > MAX_VALUES && estimateValues(encoded.value) >= MAX_VALUES;
  if (!isTooLong && !(mayBeTooDense && gainsTooManyValues(object, old))) return encoded;
  if (object.metadata.managedFields === undefined || (isTooLong && scope.isApply))
    throw isTooLong ? tooLargeForEtcd(bytes) : tooManyValues();
  delete object.metadata.managedFields;
  return encodeWithinLimit(scope, key, object, old);
}

function isExemptFromSize(scope: Scope, key: string, object: KubeObject, old: KubeObject | undefined): boolean {
  if (old === undefined) return false;
  if (object.metadata.deletionTimestamp !== undefined) return true;
  return exceedsEtcdLimit(etcdRequestBytes(scope.resource, key, old, encode(scope, old), true));
}

/** The operation that stores an object in place of `old`, with the work that this makes. */
export function putOf(scope: Scope, key: string, object: KubeObject, old: KubeObject | undefined) {
  const { config, user } = scope.ctx;
  const now = scope.ctx.now();
  const ttl = ttlOf(scope.resource, config.eventTTLSeconds);
  const ttlSeconds = ttl && alignedLifetime(ttl, now.getTime());
  const own = workOfPut(key, object, old, now, config, user.name);
  const shared = runsWorkloads(config) ? withSharedOwnerCheck(own, object, user.name) : own;
  const change = { object, old, now, writer: user.name, scale: scope.resource.custom?.scale };
  const work = [...shared, ...workloadWork(change, config)];
  if (scope.ctx.tenant === 'system' && key.startsWith(CLUSTERS_PREFIX)) work.push(...clusterWork(object, old));
  if (scope.ctx.tenant === 'system' && user.name !== 'system:apiserver') work.push(...kubeconfigSecretWork(object));
  return {
    type: 'put',
    key,
    ...encodeWithinLimit(scope, key, object, old),
    ...(ttlSeconds === undefined ? {} : { ttlSeconds }),
    ...(work.length === 0 ? {} : { work }),
  } satisfies Operation;
}

/** The operation that removes an object, with the work that this makes. */
export function deleteOf({ ctx, resource }: Scope, key: string, object: KubeObject): Operation {
  const now = ctx.now();
  const change = { object, gone: true, now, writer: ctx.user.name, scale: resource.custom?.scale };
  const work = [...workOfDelete(object, now), ...workloadWork(change, ctx.config)];
  if (ctx.tenant === 'system') work.push(...kubeconfigSecretWork(object));
  return { type: 'delete', key, work };
}

/** Reads a record so that an answer may rest on it: confirmed by a quorum. */
export async function readConfirmed(ctx: RequestContext, key: string): Promise<StoredRecord | undefined> {
  return (await ctx.keyspace.get([key], { type: 'linearizable' })).records[0];
}

/** Whether two stored values are the same. */
export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.byteLength !== b.byteLength) return false;
  for (let i = 0; i < a.byteLength; i++) if (a[i] !== b[i]) return false;
  return true;
}

/** The record that a committed put left. */
export function recordOf(put: Extract<Operation, { type: 'put' }>, created: number, modified: number): StoredRecord {
  return { key: put.key, value: put.value, meta: put.meta, createRevision: created, modRevision: modified };
}
