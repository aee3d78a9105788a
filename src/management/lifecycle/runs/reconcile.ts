/** The Cluster controller. A run works only from what is stored, so it can be interrupted and repeated at any point. */

import {
  CLUSTERS_PATH,
  type ClusterObject,
  type ClusterStatus,
  isBuiltIn,
  isReady,
} from '../../../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../../apiserver/tenants/tenant.ts';
import { MAIN } from '../../../keyspace/shared/shards.ts';
import { DEFAULT_RELEASE, releaseOf } from '../../../machinery/api/releases.ts';
import { logPlatformError } from '../../../protocol/platform-errors.ts';
import { enqueue, WAKE_LOOPS } from '../../../protocol/services/controller-work.ts';
import { StorageLostError } from '../../../protocol/storage/keyspace.ts';
import { SupersededError } from '../../../protocol/storage/operation-record.ts';
import { awaitRestore, isRecreated } from '../../backup/recreated.ts';
import { operationInProgress } from '../../operation-state.ts';
import {
  type ClusterRun,
  type ManagedCluster,
  PermanentError,
  type ReconcileStep,
  type RunResult,
  type StepResult,
} from '../../operations.ts';
import { settingsStatus } from '../../settings/status.ts';
import { shardsStep } from '../../shards/step.ts';
import { steps as featureSteps } from '../../steps.ts';
import { callSystem, isConflict, publishedTenant, readCluster } from '../objects.ts';
import { type Condition, READY, RECONCILED, readyStatus, reportRun, unmet } from '../status.ts';
import { lossConditions, storageStep } from '../storage-loss.ts';
import { expire, expiryOf, isExpired } from './expiry.ts';
import { provision } from './provision.ts';
import { applySettings } from './spec-settings.ts';
import { startRun } from './supersession.ts';
import { applySuspension, suspensionStep } from './suspension.ts';
import { tearDown } from './teardown.ts';

type Steps = Record<string, ReconcileStep>;

interface RunOptions {
  steps?: Steps;
  /** The run may only suspend, expire or delete the cluster, which takes none of the tenant's work. */
  stopOnly?: boolean;
  /** Ends the run before its next step. */
  signal?: AbortSignal;
}

const PENDING_DELAY_MS = 100;
/** The other run may be one that nothing waits for, so this one is repeated. */
const SUPERSEDED: RunResult = { dueAt: Infinity, failed: true };

const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** Reads and writes the cluster's data, so the caller must be within its jurisdiction. It has just read `cluster`. */
export async function reconcileHere(
  deployment: Deployment,
  cluster: ClusterObject,
  options: RunOptions,
): Promise<RunResult> {
  const deleting = cluster.metadata.deletionTimestamp !== undefined;
  const ending = deleting || isExpired(deployment, cluster);
  const run = ending ? (deleting ? tearDown : expire)(deployment, cluster) : converge(deployment, cluster, options);
  const result = await run.catch((error: unknown) =>
    error instanceof SupersededError || options.signal?.aborted
      ? SUPERSEDED
      : reportFailure(deployment, cluster, error),
  );
  return ending ? result : { ...result, dueAt: Math.min(result.dueAt, expiryOf(cluster)) };
}

/** The other steps follow in a run of their own. */
async function suspend(managed: ClusterRun): Promise<RunResult> {
  const { deployment, cluster } = managed;
  const conditions = await applySuspension(managed);
  await reportRun(deployment, cluster, {}, [unmet(RECONCILED, 'Progressing', ''), ...conditions]);
  return { dueAt: deployment.now().getTime() };
}

async function converge(deployment: Deployment, cluster: ClusterObject, options: RunOptions): Promise<RunResult> {
  if (options.stopOnly && !cluster.spec.suspended) return { dueAt: deployment.now().getTime() + PENDING_DELAY_MS };
  const published = isReady(cluster) ? await publishedTenant(deployment, cluster, 'asLastRead') : undefined;
  if (published !== undefined)
    return (options.stopOnly ? suspend : runSteps)(startRun({ deployment, cluster, tenant: published }), options);
  if (isRecreated(cluster)) return awaitRestore(deployment, cluster);
  const { managed, pending, dueAt, conditions = [], status: settings } = await provision(deployment, cluster);
  if (pending !== undefined) {
    const ready = unmet(READY, cluster.spec.suspended ? 'Suspended' : 'Provisioning', pending);
    await reportRun(deployment, cluster, {}, [ready, unmet(RECONCILED, 'Progressing', pending), ...conditions]);
    return { dueAt: dueAt ?? deployment.now().getTime() };
  }
  const status = { ...(await readyStatus(deployment, cluster, managed.tenant.ref)), ...settings };
  if (managed.isNew) return finishNew(managed, options, status);
  const ready = await reportRun(deployment, cluster, status, [
    READY,
    unmet(RECONCILED, 'Progressing', ''),
    ...conditions,
  ]);
  return runSteps({ ...managed, cluster: ready }, options);
}

/** The steps have little to do for a new cluster, so one write reports it all. Its loops then report its size. */
async function finishNew(managed: ClusterRun, options: RunOptions, status: ClusterStatus): Promise<RunResult> {
  const result = await runSteps(managed, options, status);
  await managed.tenant.keyspace().propose({ conditions: [], operations: [enqueue(WAKE_LOOPS)] });
  return result;
}

/** An older controller reports a generation without applying its version. */
function isBehind({ metadata, spec, status }: ClusterObject): boolean {
  if (status?.observedGeneration !== metadata.generation) return true;
  return spec.version !== undefined && spec.version !== status?.version;
}

/** Applies the spec if that is due. Returns the parts of the status that it has had to read. */
async function syncSettings(managed: ClusterRun): Promise<StepResult> {
  const { cluster, tenant } = managed;
  const { metadata, status } = cluster;
  if (!isBehind(cluster)) {
    // The settings of `default` have other sources, and a restore can add to a copy's protections.
    if (!isBuiltIn(metadata.name) && status?.settings !== undefined && status.protections === undefined) return {};
    const stored = await tenant.settings('passive');
    if (!isBuiltIn(metadata.name) || releaseOf(stored) === status?.version)
      return { status: settingsStatus(tenant, stored) };
  }
  return applySettings(managed);
}

const settingsStep: ReconcileStep = async (managed) => {
  const { metadata, spec, status } = managed.cluster;
  const result: StepResult = managed.isNew ? { status: { version: spec.version } } : await syncSettings(managed);
  if (result.pending !== undefined || result.error !== undefined) return result;
  const { version = status?.version, ...settings } = result.status ?? {};
  if (spec.version !== undefined && spec.version !== version) await withdrawVersion(managed);
  const url = await managed.deployment.urlOf(metadata.name);
  return { status: { observedGeneration: metadata.generation, version: version ?? DEFAULT_RELEASE, url, ...settings } };
};

/** A deploy or a restart has given `default` another version since its spec was applied. */
async function withdrawVersion({ deployment, cluster: { metadata } }: ManagedCluster): Promise<void> {
  const patch = { metadata: { resourceVersion: metadata.resourceVersion }, spec: { version: null } };
  await callSystem(deployment, 'PATCH', `${CLUSTERS_PATH}/${metadata.name}`, patch);
}

/** A step that fails does not stop the later ones. */
async function runSteps(
  managed: ClusterRun,
  { steps = featureSteps, signal }: RunOptions,
  status: ClusterStatus = {},
): Promise<RunResult> {
  const { deployment, cluster } = managed;
  const conditions: Condition[] = [];
  const pending: string[] = [];
  const errors: string[] = [];
  let dueAt = Infinity;
  let isBlocked = false;
  // Changed limits are in force before a cluster resumes, and nothing delays its suspension.
  const first = cluster.spec.suspended
    ? { suspension: suspensionStep, settings: settingsStep, shards: shardsStep }
    : { settings: settingsStep, shards: shardsStep, suspension: suspensionStep };
  for (const [name, step] of Object.entries({ storage: storageStep, ...first, ...steps })) {
    signal?.throwIfAborted();
    try {
      // Later steps see the shards as they are now.
      const current =
        'shards' in status ? { ...cluster, status: { ...cluster.status, shards: status.shards } } : cluster;
      const result = await step({ ...managed, cluster: current });
      const { conditions: own = [], ...fields } = result.status ?? {};
      Object.assign(status, fields);
      conditions.push(...own, ...(result.conditions ?? []));
      if (result.error !== undefined) errors.push(`${name}: ${result.error}`);
      if (result.pending !== undefined) pending.push(result.pending);
      isBlocked ||= result.isBlocked === true;
      const soon = result.pending === undefined ? Infinity : deployment.now().getTime() + PENDING_DELAY_MS;
      dueAt = Math.min(dueAt, result.dueAt ?? soon);
    } catch (error) {
      if (error instanceof SupersededError) throw error;
      errors.push(`${name}: ${messageOf(error)}`);
      conditions.push(...lossConditions(error));
      // Every further step would wait for the same quorum.
      if (error instanceof StorageLostError && error.loss.shard === MAIN) break;
    }
  }
  // A later step may have finished the operation that an earlier one waits for.
  if (isBlocked && errors.length === 0 && (await operationInProgress(managed.tenant)) === undefined)
    dueAt = deployment.now().getTime();
  const failed = errors.length > 0;
  const message = [...errors, ...pending].join('; ');
  const reconciled = message === '' ? RECONCILED : unmet(RECONCILED, failed ? 'Failed' : 'Progressing', message);
  await reportRun(deployment, cluster, status, [READY, reconciled, ...conditions]);
  return { dueAt, failed };
}

export async function reportFailure(
  deployment: Deployment,
  cluster: ClusterObject,
  error: unknown,
): Promise<RunResult> {
  logPlatformError('cluster controller', error);
  const { name, uid, deletionTimestamp } = cluster.metadata;
  const current = isConflict(error) ? undefined : await readCluster(deployment.system.keyspace(), name);
  if (current !== undefined && current.metadata.uid === uid) {
    const message = messageOf(error);
    const ready = isReady(cluster) || deletionTimestamp ? [] : [unmet(READY, 'ProvisioningFailed', message)];
    const conditions = [...ready, unmet(RECONCILED, 'Failed', message), ...lossConditions(error)];
    try {
      await reportRun(deployment, cluster, {}, conditions);
    } catch (cause) {
      if (cause instanceof SupersededError) return SUPERSEDED;
      throw cause;
    }
  }
  return { dueAt: Infinity, failed: !(error instanceof PermanentError) };
}
