import { wrap } from '../../../keyspace/shared/view.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { deepCopy, isObject, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import { formatTime } from '../../../machinery/api/time.ts';
import { conflict, notFound, StatusError } from '../../../machinery/status/status.ts';
import { logLimited } from '../../../protocol/platform-errors.ts';
import type { Batch, Keyspace, Operation, StoredRecord } from '../../../protocol/storage/keyspace.ts';
import { NO_DEADLINE } from '../../../protocol/storage/write-deadline.ts';
import { runWrites } from '../../../util/write-pool.ts';
import { admit, validate } from '../../admission/chain.ts';
import { builtinRow } from '../../admission/lookup.ts';
import type { DeleteOptions } from '../../request/options.ts';
import {
  deletionFinalizers,
  gracefulDeletion,
  isDefinition,
  markAsDeleting,
  markDefinition,
  type Period,
} from '../../resources/deletion.ts';
import { keyOf } from '../../resources/keys.ts';
import {
  attributesOf,
  deleteOf,
  kindSubject,
  OPTIMISTIC_LOCK,
  putOf,
  readConfirmed,
  type Scope,
  sameBytes,
  subject,
} from '../../resources/scope.ts';
import { releasesOf } from '../allocation.ts';
import { toObject } from '../present.ts';
import { decideOnRecord, type Outdated, retryWith } from '../record-write.ts';

/** What a delete did. */
export interface Deleted {
  /** The object as it is now, or as it was when it went. */
  object: KubeObject;
  /** Whether it is gone; else it waits for finalizers or for its grace period. */
  gone: boolean;
  /** Whether the response is the object in any case: it was only marked. */
  marked: boolean;
  /** Whether a Service's Endpoints went in the same batch. */
  withEndpoints?: boolean;
}

type Step =
  /** Nothing is left to do: it is being deleted already. */
  { type: 'none' } | { type: 'mark' } | { type: 'markAndDelete' } | { type: 'delete' };

function requirePreconditions(scope: Scope, options: DeleteOptions, object: KubeObject): void {
  const { uid, resourceVersion } = options.preconditions ?? {};
  const { metadata } = object;
  const own = isNamespace(scope) || isDefinition(scope.resource);
  const isLowerCase = isDefinition(scope.resource) && isEnabled(scope.ctx.config, 'LowerCaseDefinitionPreconditions');
  const failed = isLowerCase ? 'precondition failed' : 'Precondition failed';
  const reject = (why: string) => conflict(own ? subject(scope) : kindSubject(scope), scope.name, why);
  if (uid !== undefined && uid !== metadata.uid) {
    throw reject(
      own
        ? `${failed}: UID in precondition: ${uid}, UID in object meta: ${metadata.uid}`
        : `the UID in the precondition (${uid}) does not match the UID in record (${metadata.uid}). The object might have been deleted and then recreated`,
    );
  }
  if (resourceVersion !== undefined && resourceVersion !== metadata.resourceVersion) {
    throw reject(
      own
        ? `${failed}: ResourceVersion in precondition: ${resourceVersion}, ResourceVersion in object meta: ${metadata.resourceVersion}`
        : `the ResourceVersion in the precondition (${resourceVersion}) does not match the ResourceVersion in record (${metadata.resourceVersion}). The object might have been modified`,
    );
  }
}

const isNamespace = ({ resource }: Scope) => resource.group === '' && resource.resource === 'namespaces';

/** The first request to delete a namespace ends its life; it goes when its own finalizers are done. In place. */
function decideNamespace(object: KubeObject, options: DeleteOptions, now: Date): Step | undefined {
  const { metadata } = object;
  if (metadata.deletionTimestamp === undefined) {
    metadata.deletionTimestamp = formatTime(now);
    object.status = { ...(isObject(object.status) ? object.status : {}), phase: 'Terminating' };
    const wants = (name: 'orphan' | 'foregroundDeletion', policy: string, orphan: boolean): boolean => {
      if (options.orphanDependents !== undefined) return options.orphanDependents === orphan;
      if (options.propagationPolicy !== undefined) return options.propagationPolicy === policy;
      return metadata.finalizers?.includes(name) ?? false;
    };
    const rest = (metadata.finalizers ?? []).filter((name) => name !== 'orphan' && name !== 'foregroundDeletion');
    if (wants('orphan', 'Orphan', true)) rest.push('orphan');
    if (wants('foregroundDeletion', 'Foreground', false)) rest.push('foregroundDeletion');
    if (rest.length === 0) delete metadata.finalizers;
    else metadata.finalizers = rest;
    return { type: 'mark' };
  }
  const { finalizers } = (isObject(object.spec) ? object.spec : {}) as JsonObject;
  return Array.isArray(finalizers) && finalizers.length > 0 ? { type: 'none' } : undefined;
}

/** Decides what a delete does to the object, and marks it, in place (upstream's BeforeDelete and finalizers). */
function decide(scope: Scope, options: DeleteOptions, object: KubeObject): Step {
  const now = scope.ctx.now();
  if (isNamespace(scope)) {
    const step = decideNamespace(object, options, now);
    if (step !== undefined) return step;
  }
  if (isDefinition(scope.resource) && object.metadata.deletionTimestamp === undefined) {
    markDefinition(object, now);
    return { type: 'mark' };
  }
  const period: Period = gracefulDeletion(scope.resource, object, options.gracePeriodSeconds, now);
  if (period === 'pending') return { type: 'none' };
  const collects = scope.ctx.config.garbageCollection;
  const finalizers = collects
    ? deletionFinalizers(scope.resource, object, options)
    : (object.metadata.finalizers ?? []);
  if (finalizers.length === 0) delete object.metadata.finalizers;
  else object.metadata.finalizers = finalizers;
  const waits = finalizers.length > 0;
  if (period === 'none') {
    if (!waits) return { type: 'delete' };
    markAsDeleting(object, now);
    return { type: 'mark' };
  }
  return waits || period > 0 ? { type: 'mark' } : { type: 'markAndDelete' };
}

/**
 * Deletes an object, or marks it and leaves it to its finalizers and grace period. `known`: a record of it that was
 * read before, to begin with; `isConfirmed` if a quorum confirmed it during this request. Throws 404, and 409 for
 * preconditions that do not hold or an object that keeps changing.
 */
export async function deleteObject(
  scope: Scope,
  options: DeleteOptions,
  known?: StoredRecord,
  isConfirmed = false,
): Promise<Deleted> {
  const { ctx, resource } = scope;
  const key = keyOf(resource, scope.namespace, scope.name);
  const first = known ?? (await ctx.keyspace.get([key], { type: 'leader', cached: 'unlessNearby' })).records[0];
  const deleted = await decideOnRecord<Deleted>(
    scope,
    // The deletes of a collection run side by side.
    { record: first, confirm: () => readConfirmed(ctx, key), isConcurrent: known !== undefined },
    ({ record, confirmed }) => attempt(scope, options, key, record, confirmed || isConfirmed),
  );
  if (deleted.gone && !deleted.withEndpoints) await deleteEndpointsOf(scope);
  return deleted;
}

/** Undefined unless a Service is being deleted, and its Endpoints go with it. */
function endpointsScope(scope: Scope): Scope | undefined {
  if (isEnabled(scope.ctx.config, 'EndpointsOutliveService')) return undefined;
  if (scope.resource.group !== '' || scope.resource.resource !== 'services' || scope.options.dryRun) return undefined;
  const resource = builtinRow('v1', 'endpoints');
  return { ...scope, resource, subresource: '', deletion: 'own', options: { dryRun: false } };
}

/** What deletes a Service's Endpoints in the Service's own batch; undefined if they have finalizers. */
async function endpointsDeletion(service: Scope): Promise<Batch | undefined> {
  const scope = endpointsScope(service);
  if (scope === undefined) return undefined;
  const key = keyOf(scope.resource, scope.namespace, scope.name);
  const [record] = (await scope.ctx.keyspace.get([key], { type: 'leader' })).records;
  if (record === undefined) return { conditions: [{ type: 'absent', key }], operations: [] };
  const old = toObject(scope.resource, record);
  if (old.metadata.finalizers?.length) return undefined;
  return {
    conditions: [{ type: 'revision', key, revision: record.modRevision }],
    operations: [deleteOf(scope, key, old)],
  };
}

/** Once a Service is gone, so that a new one of that name does not start with its endpoints. */
export async function deleteEndpointsOf(scope: Scope): Promise<void> {
  const endpoints = endpointsScope(scope);
  if (endpoints === undefined) return;
  // The Service's deletion has succeeded, so it is completed even after the deadline, and reported as a success.
  const { keyspace } = scope.ctx;
  const propose: Keyspace['propose'] = (batch) => keyspace.propose({ ...batch, deadlines: [NO_DEADLINE] });
  const ctx = { ...scope.ctx, keyspace: wrap(keyspace, { propose }) };
  await unlessGone(deleteObject({ ...endpoints, ctx }, { dryRun: false })).catch(({ message }: Error) =>
    logLimited('deleting a Service', `Endpoints ${scope.namespace}/${scope.name} were not deleted: ${message}`),
  );
}

/** Deletes listed objects, of which some may be gone by now. `confirmed`: the list was linearizable. */
export async function deleteRecords(
  common: Pick<Scope, 'ctx' | 'resource' | 'deletion'> & { options: DeleteOptions },
  records: readonly StoredRecord[],
  confirmed: boolean,
): Promise<void> {
  const remove = (record: StoredRecord): Promise<void> => {
    const { 'metadata.name': name = '', 'metadata.namespace': namespace = '' } = record.meta.fields;
    const scope: Scope = { ...common, subresource: '', namespace, name };
    return unlessGone(deleteObject(scope, { ...common.options }, record, confirmed));
  };
  const { signal } = common.ctx.request;
  const results = await runWrites(records, remove, { sizeOf: ({ value }) => value.length, signal });
  for (const result of results) if (result.status === 'rejected') throw result.reason;
}

/** Awaits a change, and ignores that its object was not found. */
export async function unlessGone(change: Promise<unknown>): Promise<void> {
  await change.catch((error: unknown) => {
    if (!(error instanceof StatusError) || error.status.reason !== 'NotFound') throw error;
  });
}

/** The options of a delete as admission sees them: with what the object made of them. */
function effective(scope: Scope, options: DeleteOptions, { metadata }: KubeObject): DeleteOptions {
  const { deletionGracePeriodSeconds: period, uid = '' } = metadata;
  if (isNamespace(scope)) return { ...options, preconditions: { uid, ...options.preconditions } };
  if (!scope.resource.strategy.gracefulDelete || period === undefined) return options;
  return { ...options, gracePeriodSeconds: period };
}

async function attempt(
  scope: Scope,
  options: DeleteOptions,
  key: string,
  record: StoredRecord | undefined,
  confirmed: boolean,
): Promise<Deleted | Outdated> {
  const { ctx, resource } = scope;
  if (record === undefined) throw notFound(subject(scope), scope.name);
  const old = toObject(resource, record);
  const object = deepCopy(old);
  requirePreconditions(scope, options, object);
  const step = decide(scope, options, object);
  const named = attributesOf(scope, 'DELETE', undefined, old);
  const attributes = {
    ...named,
    ...(scope.deletion === 'collective' && { name: '' }),
    deleteOptions: effective(scope, options, object),
  };
  if (step.type !== 'none' && scope.deletion !== 'own') {
    await admit(ctx.plugins, attributes);
    await validate(ctx.plugins, attributes);
  }
  const put = step.type === 'mark' || step.type === 'markAndDelete' ? putOf(scope, key, object, old) : undefined;
  const same = put !== undefined && step.type === 'mark' && sameBytes(put.value, record.value);
  if (step.type === 'none' || same || options.dryRun) {
    if (!confirmed) {
      const current = await readConfirmed(ctx, key);
      if (current?.modRevision !== record.modRevision) return retryWith(current);
    }
    const gone = step.type === 'delete' || step.type === 'markAndDelete';
    return { object, gone, marked: step.type === 'mark' || (step.type === 'none' && isNamespace(scope)) };
  }
  const remove = deleteOf(scope, key, old);
  const operations: Operation[] = [
    ...(put === undefined ? [] : [put]),
    ...(step.type === 'mark' ? [] : [remove, ...releasesOf(scope, old)]),
  ];
  // Only at the first attempt, so that Endpoints that keep changing cannot hold up the Service.
  const endpoints = step.type === 'mark' || confirmed ? undefined : await endpointsDeletion(scope);
  const result = await ctx.keyspace.propose({
    conditions: [{ type: 'revision', key, revision: record.modRevision }, ...(endpoints?.conditions ?? [])],
    operations: [...operations, ...(endpoints?.operations ?? [])],
  });
  if (!result.ok) {
    if ('policyMoved' in result) throw conflict(subject(scope), scope.name, OPTIMISTIC_LOCK);
    return retryWith(result.failed.key === key ? result.current : record);
  }
  const revision = result.revisions[operations.indexOf(step.type === 'mark' ? put! : remove)]!;
  object.metadata.resourceVersion = String(revision);
  return { object, gone: step.type !== 'mark', marked: step.type === 'mark', withEndpoints: endpoints !== undefined };
}

/** The response to a delete that does not give the object: a Status that names it. */
export function deletedStatus(scope: Scope, object: KubeObject): JsonObject {
  const { name = '', uid } = object.metadata;
  const { group, resource } = scope.resource;
  return {
    kind: 'Status',
    apiVersion: 'v1',
    metadata: {},
    status: 'Success',
    details: { name, ...(group === '' ? {} : { group }), kind: resource, ...(uid === undefined ? {} : { uid }) },
  };
}
