import { withGates } from '../../machinery/api/features.ts';
import { deepCopy, type KubeObject } from '../../machinery/api/object.ts';
import { formatTime } from '../../machinery/api/time.ts';
import { withFloats } from '../../machinery/codec/json/floats.ts';
import { alreadyExists, forbidden, invalid, StatusError } from '../../machinery/status/status.ts';
import { validateCreate } from '../../machinery/validation/index.ts';
import { limitingOwnCauses } from '../../machinery/validation/limit.ts';
import { privilegeErrors } from '../../machinery/validation/pods/privileged.ts';
import type { Condition, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { admit, validate } from '../admission/chain.ts';
import { deviceAccessFaults } from '../admission/device-access.ts';
import { prefetchForPod } from '../admission/lookup.ts';
import { namespaceRefusal } from '../admission/namespace-lifecycle.ts';
import { paramAccessFaults } from '../admission/policies/param-access.ts';
import { decideWrite, Retry } from '../policy/decide-write.ts';
import type { WriteOptions } from '../request/options.ts';
import { keyOf } from '../resources/keys.ts';
import { managed } from '../resources/managers.ts';
import { generatedName } from '../resources/names.ts';
import {
  type Allocate,
  attributesOf,
  type Companions,
  ensureNamespace,
  kindSubject,
  putOf,
  readConfirmed,
  recordOf,
  type Scope,
  subject,
  type Written,
} from '../resources/scope.ts';
import { simulationWarnings } from '../resources/simulation/warnings.ts';
import { defaultName, prepareForCreate } from '../resources/strategy.ts';
import { checkEscalation } from './auth/escalation.ts';
import { assessCharge, proposeCharged } from './charged.ts';
import { dryRunResult } from './conversion/dry-run.ts';
import { conditionsOf, namespaceCheck, requireLiveNamespace } from './live-namespace.ts';
import { dedupOwnerReferences } from './owner-references.ts';
import { toObject } from './present.ts';
import { dropVersion } from './resource-version.ts';
import { warningsAbout } from './warnings/index.ts';
import { ingressWarnings, isReviewed } from './warnings/ingresses.ts';
import { enforcementWarnings, isEnforceable } from './warnings/network-policies.ts';

const ALLOCATIONS_LOST = 'other objects keep taking the chosen address or port';

/** Drops the metadata of a new object that only the server may set. */
export function wipeSystemMetadata({ metadata }: KubeObject): void {
  for (const key of ['uid', 'creationTimestamp', 'deletionTimestamp', 'deletionGracePeriodSeconds', 'selfLink'])
    delete metadata[key];
}

/** Tidies a decoded and defaulted object in place, and returns it with its managed fields. Throws 400. */
export function managedForCreate(
  scope: Scope,
  options: Pick<WriteOptions, 'fieldManager'>,
  object: KubeObject,
): KubeObject {
  const { metadata } = object;
  wipeSystemMetadata(object);
  ensureNamespace(scope, object);
  if (metadata.resourceVersion === '') delete metadata.resourceVersion;
  dedupOwnerReferences(object, scope.ctx.warnings, false);
  return managed(scope, options, undefined, object);
}

/**
 * Creates the result of {@link managedForCreate}, which stays unchanged, and returns the stored object. Throws 404
 * or 403 for its namespace, 409 when the name is taken, 422 when it is invalid, and what admission says.
 */
export async function createObject(scope: Scope, asked: KubeObject, allocate?: Allocate): Promise<Written> {
  const { ctx } = scope;
  const warned = ctx.warnings.length;
  let admitted: KubeObject;
  const attempt = async (keepsAdmission: boolean): Promise<Written> => {
    if (!keepsAdmission) admitted = await admitNew(scope, asked);
    return createNamed(scope, admitted, allocate);
  };
  try {
    return await decideWrite(ctx, attempt, { nearby: true });
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    const isTaken = error.status.reason === 'AlreadyExists';
    const refusal = namespaceErrors.has(error) ? (isTaken ? undefined : error) : await refusalOfNamespace(scope);
    // upstream refuses a missing namespace before it has anything to warn of
    if (refusal !== undefined) ctx.warnings.length = warned;
    throw refusal ?? error;
  }
}

/** Runs mutating admission on a copy of what the client sent. */
async function admitNew(scope: Scope, asked: KubeObject): Promise<KubeObject> {
  const { ctx, resource } = scope;
  if (resource.group === '' && resource.resource === 'pods') prefetchForPod(ctx, scope.namespace, asked);
  const admitted = deepCopy(asked);
  await admit(ctx.plugins, attributesOf(scope, 'CREATE', admitted, undefined));
  dedupOwnerReferences(admitted, ctx.warnings, true);
  await checkEscalation(ctx, resource, admitted, undefined);
  return admitted;
}

async function refusalOfNamespace(scope: Scope): Promise<StatusError | undefined> {
  try {
    await requireLiveNamespace(scope);
  } catch (error) {
    if (error instanceof StatusError) return error;
    throw error;
  }
  return undefined;
}

/** Refusals that have already been decided about the namespace, so that it need not be asked again. */
const namespaceErrors = new WeakSet<StatusError>();

async function createNamed(scope: Scope, object: KubeObject, allocate: Allocate | undefined): Promise<Written> {
  const base = object.metadata.generateName ?? '';
  const generates = base !== '' && (object.metadata.name ?? '') === '';
  const candidate = generates || allocate !== undefined ? deepCopy(object) : object;
  const name = generates ? generatedName(base) : candidate.metadata.name || defaultName(scope.resource);
  if (name !== undefined) candidate.metadata.name = name;
  try {
    return await createOnce({ ...scope, name: candidate.metadata.name ?? '' }, candidate, allocate);
  } catch (error) {
    const isTaken = error instanceof StatusError && error.status.reason === 'AlreadyExists';
    throw generates && isTaken ? new Retry('nameTaken', () => error) : error;
  }
}

/** Fills in, prepares, checks and admits a new object, in place: all of a create but its commit. */
export async function prepareNew(scope: Scope, object: KubeObject): Promise<void> {
  const { ctx, resource } = scope;
  if (resource.custom?.terminating) {
    const why = 'create not allowed while custom resource definition is terminating';
    throw forbidden(subject(scope), object.metadata.name ?? '', why);
  }
  const now = ctx.now();
  if (!scope.options.dryRun) delete object.metadata.selfLink;
  object.metadata.uid = crypto.randomUUID();
  object.metadata.creationTimestamp = formatTime(now);
  ensureNamespace(scope, object);
  const gates = ctx.config;
  prepareForCreate(resource, object, { now, gates, user: ctx.user, warnings: ctx.warnings });
  const own = [
    ...(await deviceAccessFaults(ctx, resource, '', object)),
    ...withFloats(ctx.literals, object, undefined, () =>
      withGates(gates, () => limitingOwnCauses(resource, () => validateCreate(resource, object))),
    ),
  ];
  if (!ctx.config.allowPrivileged) own.push(...privilegeErrors(resource, '', object));
  const faults = own.length > 0 ? own : await paramAccessFaults(ctx, resource, object, undefined);
  if (faults.length > 0) throw invalid(kindSubject(scope, object), object.metadata.name ?? '', faults);
  ctx.warnings.push(...withGates(gates, () => warningsAbout(resource, '', object)));
  ctx.warnings.push(...simulationWarnings(ctx.config, resource, object));
  if (isReviewed(ctx, resource)) ctx.warnings.push(...(await ingressWarnings(ctx, resource, object)));
  if (isEnforceable(ctx, resource)) ctx.warnings.push(...(await enforcementWarnings(ctx)));
  await validate(
    ctx.plugins,
    attributesOf({ ...scope, name: object.metadata.name ?? '' }, 'CREATE', object, undefined),
  );
}

async function createOnce(scope: Scope, object: KubeObject, allocate: Allocate | undefined): Promise<Written> {
  const companions = await allocate?.(object, undefined);
  await prepareNew(scope, object);
  if (!scope.options.dryRun) dropVersion(object);
  return commitNew(scope, keyOf(scope.resource, scope.namespace, scope.name), object, companions);
}

/** Commits a prepared object where nothing is. Throws {@link Retry} if its allocation was taken meanwhile. */
export async function commitNew(
  scope: Scope,
  key: string,
  object: KubeObject,
  companions: Companions | undefined,
): Promise<Written> {
  const { ctx, options } = scope;
  const ofNamespace = conditionsOf(namespaceCheck(scope, 'CREATE'));
  const absent: Condition = { type: 'absent', key };
  const attributes = attributesOf(scope, 'CREATE', object, undefined);
  if (options.dryRun) {
    await assessCharge(attributes);
    await dryRunNew(scope, key, object);
    return { object: await dryRunResult(scope, object) };
  }
  const put = putOf(scope, key, object, undefined);
  const result = await proposeCharged(attributes, ctx.keyspace, {
    conditions: [...ofNamespace, absent, ...(companions?.conditions ?? [])],
    operations: [put, ...(companions?.operations ?? [])],
  });
  if (result.ok) return { object, record: recordOf(put, result.revisions[0]!, result.revisions[0]!) };
  if ('policyMoved' in result) throw new TypeError('a guarded proposal was refused for its policy');
  if (ofNamespace.includes(result.failed))
    throw remember(namespaceRefusal(result.current, scope.namespace, subject(scope), scope.name));
  if (result.failed === absent) throw remember(nameTaken(scope, object, result.current));
  throw companions?.refused(result.failed) ?? new Retry('allocationLost', () => new Error(ALLOCATIONS_LOST));
}

const remember = (error: StatusError): StatusError => {
  namespaceErrors.add(error);
  return error;
};

async function dryRunNew(scope: Scope, key: string, object: KubeObject): Promise<void> {
  await requireLiveNamespace(scope);
  const current = await readConfirmed(scope.ctx, key);
  if (current !== undefined) throw remember(nameTaken(scope, object, current));
}

function nameTaken(scope: Scope, object: KubeObject, current: StoredRecord | undefined): StatusError {
  const error = alreadyExists(subject(scope), scope.name);
  if (object.metadata.generateName) {
    error.status.message += ', the server was not able to generate a unique name for the object';
    error.status.details = { ...error.status.details, retryAfterSeconds: 1 };
  }
  if (current !== undefined && toObject(scope.resource, current).metadata.deletionTimestamp !== undefined) {
    error.status.message = `object is being deleted: ${error.status.message}`;
  }
  return error;
}
