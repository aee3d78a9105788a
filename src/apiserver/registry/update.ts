import { isEnabled, withGates } from '../../machinery/api/features.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { keepTimesOfNoop } from '../../machinery/apply/managed-fields.ts';
import { withFloats } from '../../machinery/codec/json/floats.ts';
import { causes, conflict, invalid, notFound, StatusError } from '../../machinery/status/status.ts';
import { validateUpdate } from '../../machinery/validation/index.ts';
import { limitingOwnCauses } from '../../machinery/validation/limit.ts';
import { gatesForUpdate } from '../../machinery/validation/pods/features-in-use.ts';
import { privilegeErrors } from '../../machinery/validation/pods/privileged.ts';
import type { Condition, Operation, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { admit, validate } from '../admission/chain.ts';
import { deviceAccessFaults } from '../admission/device-access.ts';
import { paramAccessFaults } from '../admission/policies/param-access.ts';
import type { Attributes } from '../context/context.ts';
import { Retry } from '../policy/decide-write.ts';
import { keyOf } from '../resources/keys.ts';
import {
  type Allocate,
  attributesOf,
  type Companions,
  deleteOf,
  ensureNamespace,
  kindSubject,
  OPTIMISTIC_LOCK,
  putOf,
  readConfirmed,
  recordOf,
  type Scope,
  sameBytes,
  subject,
  type Written,
} from '../resources/scope.ts';
import { simulationWarnings } from '../resources/simulation/warnings.ts';
import { prepareForUpdate, strategyOf } from '../resources/strategy.ts';
import { releasesOf } from './allocation.ts';
import { checkEscalation } from './auth/escalation.ts';
import { checkPodCertificateSigner } from './auth/pod-certificate-signer.ts';
import { assessCharge, proposeCharged } from './charged.ts';
import { dryRunResult } from './conversion/dry-run.ts';
import { isInStorageVersion } from './conversion/keyspace.ts';
import { commitNew, prepareNew, wipeSystemMetadata } from './create.ts';
import { deleteEndpointsOf } from './delete/delete.ts';
import { conditionsOf, type NamespaceCheck, namespaceCheck } from './live-namespace.ts';
import { dedupOwnerReferences } from './owner-references.ts';
import { toObject } from './present.ts';
import { type Basis, decideOnRecord, type Outdated, retryWith } from './record-write.ts';
import { sentVersion } from './resource-version.ts';
import { storageConflict } from './storage-conflict.ts';
import { warningsAbout } from './warnings/index.ts';
import { ingressWarnings, isReviewed } from './warnings/ingresses.ts';
import { enforcementWarnings, isEnforceable } from './warnings/network-policies.ts';

/** How an update makes the new object. */
export interface Update {
  /**
   * The object to store in place of `existing` (undefined: to be created). Called again for each version that is
   * met; must not change `existing`.
   */
  transform: (existing: KubeObject | undefined) => Promise<KubeObject> | KubeObject;
  /** The client names no version: wait for a turn rather than race concurrent writers. */
  queues?: boolean;
  /** The version that the client names. */
  version?: number | undefined;
  /** The client sent a patch: what it repeats is only looked at after admission, and taken for admission's. */
  patches?: boolean;
  /** uid that the existing object must have. With it, a missing object is not created. */
  uid?: string;
  /** Creates the object when it is missing, whatever the resource says (apply). */
  createsMissing?: boolean;
  /** Asked before an update creates. */
  authorizeCreate?: () => Promise<void>;
  /** Skips mutating and validating admission and escalation checks: changes that the server makes itself. */
  internal?: boolean;
  /**
   * What admission sees in place of an object: the Scale that it shows. `transform` asks the mutating half itself then.
   */
  shows?: (object: KubeObject) => KubeObject;
  /** Stores what `transform` gives as it is: no strategy, no validation, no admission. */
  raw?: boolean;
  /** The create that this update carries out, such as that of a Binding. It needs a live namespace. */
  admittedAs?: Scope;
  /** Allocates what the object needs beside itself. */
  allocate?: Allocate | undefined;
}

type Decision =
  | { type: 'create'; object: KubeObject; companions: Companions | undefined }
  | { type: 'put'; object: KubeObject; old: KubeObject; companions: Companions | undefined }
  | { type: 'delete'; object: KubeObject; old: KubeObject; companions: Companions | undefined };

/**
 * Changes an object with optimistic concurrency: decides on a record that may be stale, and commits on condition
 * that it is still that one. A write that names no version is decided again on the record that was in its way; one that
 * does gets the 409. Refusals and answers that write nothing are only given on a confirmed record.
 */
export async function updateObject(scope: Scope, update: Update): Promise<Written & { created: boolean }> {
  const key = keyOf(scope.resource, scope.namespace, scope.name);
  const record = await readUnconfirmed(scope, key, update);
  const options = { record, confirm: (): Promise<StoredRecord | undefined> => confirm(scope, update, key) };
  return decideOnRecord(scope, options, (basis) => attempt(scope, update, key, basis));
}

function namespaceCheckOf(scope: Scope, { admittedAs, internal, raw }: Update): NamespaceCheck | undefined {
  if (admittedAs !== undefined) return namespaceCheck(admittedAs, 'CREATE');
  return internal || raw ? undefined : namespaceCheck(scope, 'UPDATE');
}

/** The current record, for a response that proposes nothing. The same read checks the namespace of an existing one. */
async function confirm(scope: Scope, update: Update, key: string): Promise<StoredRecord | undefined> {
  const check = namespaceCheckOf(scope, update);
  const keys = check === undefined ? [key] : [key, check.condition.key];
  const [current, namespace] = (await scope.ctx.keyspace.get(keys, { type: 'linearizable' })).records;
  const rejection = current && check?.rejection(namespace);
  if (rejection !== undefined) throw rejection;
  return current;
}

/** A version that the client names shows whether the isolate's cached record is current. */
async function readUnconfirmed({ ctx }: Scope, key: string, update: Update): Promise<StoredRecord | undefined> {
  const { version, queues } = update;
  const cached = version === undefined ? 'unlessNearby' : true;
  const { records, revision } = await ctx.keyspace.get([key], { type: queues ? 'lock' : 'leader', cached });
  const isOutdatedCopy = revision === 0 && (version ?? 0) > (records[0]?.modRevision ?? Number.POSITIVE_INFINITY);
  return isOutdatedCopy ? (await ctx.keyspace.get([key], { type: 'leader', nearby: true })).records[0] : records[0];
}

type Outcome = (Written & { created: boolean }) | Outdated;

async function attempt(scope: Scope, update: Update, key: string, { record, confirmed }: Basis): Promise<Outcome> {
  const { resource, options } = scope;
  const decision = await decide(scope, update, record);
  const { object, companions } = decision;
  if (decision.type === 'create') return createMissing(scope, key, object, companions);
  const { old } = decision;
  if (decision.type === 'delete') {
    if (options.dryRun) {
      await confirm(scope, update, key);
      return { object, created: false };
    }
    const outcome = await commit(
      scope,
      update,
      record!,
      [deleteOf(scope, key, old), ...releasesOf(scope, old)],
      undefined,
    );
    if (!outcome.ok) return afterConflict(scope, update, key, outcome.current);
    await deleteEndpointsOf(scope);
    return { object, created: false };
  }
  const put = putOf(scope, key, object, old);
  const own = update.internal || update.raw;
  const attributes = own ? undefined : attributesOf(scope, 'UPDATE', object, old);
  const same = sameBytes(put.value, record!.value) && isInStorageVersion(resource, record!);
  if (same || options.dryRun) {
    if (!same && attributes !== undefined) await assessCharge(attributes);
    if (!confirmed) {
      const current = await confirm(scope, update, key);
      if (current?.modRevision !== record!.modRevision) return retryWith(current);
    }
    object.metadata.resourceVersion = String(record!.modRevision);
    if (!same) return { object: await dryRunResult(scope, object), created: false };
    return { object: toObject(resource, record!), record: record!, created: false };
  }
  const outcome = await commit(scope, update, record!, [put], companions, attributes);
  if (!outcome.ok) return afterConflict(scope, update, key, outcome.current);
  if (resource.resource === 'certificatesigningrequests' && resource.custom === undefined)
    scope.ctx.certificateMetrics.updated(object, old);
  const stored = recordOf(put, record!.createRevision, outcome.revision);
  object.metadata.resourceVersion = String(outcome.revision);
  return { object, record: stored, created: false };
}

/** An update that queues waits for the key's lock again. */
function afterConflict(scope: Scope, update: Update, key: string, current: StoredRecord | undefined): Outdated {
  if (!update.queues) return retryWith(current);
  return {
    retry: async (): Promise<Basis> => ({ record: await readUnconfirmed(scope, key, update), confirmed: false }),
  };
}

async function createMissing(
  scope: Scope,
  key: string,
  object: KubeObject,
  companions: Companions | undefined,
): Promise<Outcome> {
  try {
    return { ...(await commitNew(scope, key, object, companions)), created: true };
  } catch (error) {
    const taken = error instanceof StatusError && error.status.reason === 'AlreadyExists';
    if (!taken && !(error instanceof Retry)) throw error;
    return retryWith(await readConfirmed(scope.ctx, key));
  }
}

async function commit(
  scope: Scope,
  update: Update,
  { key, modRevision: revision }: StoredRecord,
  operations: Operation[],
  companions: Companions | undefined,
  attributes?: Attributes,
): Promise<{ ok: true; revision: number } | { ok: false; current: StoredRecord | undefined }> {
  const check = namespaceCheckOf(scope, update);
  const current: Condition = { type: 'revision', key, revision };
  const ofNamespace = conditionsOf(check);
  const result = await proposeCharged(attributes, scope.ctx.keyspace, {
    conditions: [current, ...ofNamespace, ...(companions?.conditions ?? [])],
    operations: [...operations, ...(companions?.operations ?? [])],
  });
  if (result.ok) return { ok: true, revision: result.revisions[0]! };
  if ('policyMoved' in result) throw new TypeError('a guarded proposal was refused for its policy');
  if (result.failed === current) return { ok: false, current: result.current };
  const refusal = ofNamespace.includes(result.failed)
    ? check?.rejection(result.current)
    : companions?.refused(result.failed);
  if (refusal !== undefined) throw refusal;
  return { ok: false, current: await readConfirmed(scope.ctx, key) };
}

async function decide(scope: Scope, update: Update, record: StoredRecord | undefined): Promise<Decision> {
  const { ctx, resource, subresource } = scope;
  const strategy = strategyOf(resource, subresource);
  const old = record === undefined ? undefined : toObject(resource, record);
  if (old === undefined && !strategy.allowCreateOnUpdate && !update.createsMissing)
    throw notFound(subject(scope), scope.name);
  requireUid(scope, update.uid, old);
  const object = await update.transform(old);
  if (update.raw && old !== undefined) return { type: 'put', object, old, companions: undefined };
  if (!update.internal) {
    if (!update.patches) dedupOwnerReferences(object, ctx.warnings, false);
    if (update.shows === undefined)
      await admit(ctx.plugins, attributesOf(scope, old === undefined ? 'CREATE' : 'UPDATE', object, old));
    dedupOwnerReferences(object, ctx.warnings, true);
    if (subresource === '') await checkEscalation(ctx, resource, object, old);
  }
  if (old === undefined) {
    sentVersion(object);
    await update.authorizeCreate?.();
    delete object.metadata.resourceVersion;
    if (isEnabled(ctx.config, 'CreateByUpdateWipesMetadata')) wipeSystemMetadata(object);
    const companions = await update.allocate?.(object, undefined);
    await prepareNew(scope, object);
    return { type: 'create', object, companions };
  }
  pinVersion(scope, object, old, strategy.allowUnconditionalUpdate);
  const companions = await update.allocate?.(object, old);
  const next = await prepareChange(scope, update, object, old);
  if (leavesNothing(resource, next, old)) return { type: 'delete', object: next, old, companions: undefined };
  return { type: 'put', object: next, old, companions };
}

function requireUid(scope: Scope, uid: string | undefined, old: KubeObject | undefined): void {
  const storedUid = old?.metadata.uid ?? '';
  if (uid === undefined || uid === '' || uid === storedUid) return;
  const stored = keyOf(scope.resource, scope.namespace, scope.name);
  const key = scope.options.dryRun ? stored.replace(/^\/registry/, '') : stored;
  const why = `Precondition failed: UID in precondition: ${uid}, UID in object meta: ${storedUid}`;
  throw storageConflict(scope, key, why);
}

/** Compares versions, or takes the present one where the client names none and may do so. */
function pinVersion(scope: Scope, object: KubeObject, old: KubeObject, unconditional: boolean): void {
  const version = sentVersion(object);
  if (version === '' && !unconditional) {
    const fault = causes.invalid('metadata.resourceVersion', 0, 'must be specified for an update');
    throw invalid(subject(scope), scope.name, [fault]);
  }
  if (version !== '' && version !== old.metadata.resourceVersion)
    throw conflict(subject(scope), scope.name, OPTIMISTIC_LOCK);
  object.metadata.resourceVersion = old.metadata.resourceVersion!;
}

async function prepareChange(scope: Scope, update: Update, object: KubeObject, old: KubeObject): Promise<KubeObject> {
  const { ctx, resource, subresource } = scope;
  ensureNamespace(scope, object);
  const { metadata } = object;
  if (old.metadata.generation === undefined) delete metadata.generation;
  else metadata.generation = old.metadata.generation;
  const gates = ctx.config;
  prepareForUpdate(resource, subresource, object, old, {
    now: ctx.now(),
    gates,
    user: ctx.user,
    warnings: ctx.warnings,
  });
  keepSystemMetadata(object, old);
  // storage drops it, and a dry run stores nothing
  if (!scope.options.dryRun) delete metadata.selfLink;
  const own = [
    ...(update.internal ? [] : await deviceAccessFaults(ctx, resource, subresource, object, old)),
    ...withFloats(ctx.literals, object, old, () =>
      withGates(gatesForUpdate(resource, old, gates), () =>
        limitingOwnCauses(resource, () => validateUpdate(resource, subresource, object, old, ctx.warnings)),
      ),
    ),
  ];
  if (!ctx.config.allowPrivileged && !update.internal) own.push(...privilegeErrors(resource, subresource, object));
  const isChecked = own.length === 0 && subresource === '' && !update.internal;
  const faults = isChecked ? await paramAccessFaults(ctx, resource, object, old) : own;
  if (faults.length > 0) throw invalid(kindSubject(scope, object), object.metadata.name ?? '', faults);
  if (!update.internal) await checkPodCertificateSigner(scope, object, old);
  const next = keepTimesOfNoop(old, object);
  ctx.warnings.push(...withGates(gates, () => warningsAbout(resource, subresource, next, old)));
  if (isChecked) ctx.warnings.push(...simulationWarnings(ctx.config, resource, next, old));
  if (isChecked && isReviewed(ctx, resource)) ctx.warnings.push(...(await ingressWarnings(ctx, resource, next)));
  if (isChecked && isEnforceable(ctx, resource)) ctx.warnings.push(...(await enforcementWarnings(ctx)));
  const { shows = (shown: KubeObject) => shown } = update;
  if (!update.internal) await validate(ctx.plugins, attributesOf(scope, 'UPDATE', shows(next), shows(old)));
  return next;
}

/** What no update can change: identity, creation and deletion. */
function keepSystemMetadata({ metadata }: KubeObject, old: KubeObject): void {
  metadata.uid ||= old.metadata.uid!;
  if (old.metadata.creationTimestamp) metadata.creationTimestamp = old.metadata.creationTimestamp;
  const { deletionTimestamp, deletionGracePeriodSeconds } = old.metadata;
  if (deletionTimestamp !== undefined) metadata.deletionTimestamp = deletionTimestamp;
  if (deletionGracePeriodSeconds !== undefined) metadata.deletionGracePeriodSeconds ??= deletionGracePeriodSeconds;
}

/** Whether an update takes the last finalizer of an object that is being deleted, which ends it. */
function leavesNothing(resource: Resource, object: KubeObject, old: KubeObject): boolean {
  const { deletionTimestamp, deletionGracePeriodSeconds: grace } = old.metadata;
  if (object.metadata.finalizers?.length || deletionTimestamp === undefined) return false;
  if (grace !== undefined && grace !== 0) return false;
  if (resource.group !== '' || resource.resource !== 'namespaces') return true;
  const { finalizers } = (object.spec ?? {}) as { finalizers?: unknown[] };
  return !finalizers?.length;
}
