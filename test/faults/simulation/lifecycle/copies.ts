// Save, restore and clone.

import type { IsolateDeployment } from '../../../../src/deployment/deployment.ts';
import { openReplicaSource } from '../../../../src/deployment/replica-source.ts';
import type { TenantRuntime } from '../../../../src/deployment/runtime.ts';
import { purgeShard } from '../../../../src/keyspace/routing/purge.ts';
import { MAIN } from '../../../../src/keyspace/shared/shards.ts';
import type { TenantUid } from '../../../../src/machinery/api/identity.ts';
import { startRun } from '../../../../src/management/lifecycle/runs/supersession.ts';
import { PermanentError, type StepResult, type SubresourceRequest } from '../../../../src/management/operations.ts';
import { initialReadState, joinLines, verifiedLines } from '../../../../src/management/snapshots/format.ts';
import { restoreMarker } from '../../../../src/management/snapshots/marker.ts';
import { ObjectReader, type ObjectSource, snapshotChunks } from '../../../../src/management/snapshots/reader.ts';
import { finishRestore } from '../../../../src/management/snapshots/restore.ts';
import type { RestoreStatus } from '../../../../src/management/snapshots/restore-record.ts';
import { restore as subresource } from '../../../../src/management/snapshots/upload.ts';
import { firstMembers, tenantUidOf } from '../../../../src/protocol/groups/placement.ts';
import { REGISTRY_PREFIX } from '../../../../src/protocol/storage/keyspace.ts';
import { SupersededError } from '../../../../src/protocol/storage/operation-record.ts';
import { cloneStep } from '../../../support/snapshots.ts';
import type { ReplicaObject } from '../replica-object.ts';
import { Violation } from '../world.ts';
import { objectsOf } from './history.ts';
import { anyPlacement, moveTo } from './moves.ts';
import { keyFor } from './objects.ts';
import { hasCode, ifTransient, sleep, type Task } from './process.ts';
import { hasData, LATE_MS } from './site.ts';
import type { Operation, Stage } from './stage.ts';
import { type Cluster, newCluster, shardsOf, type Worker } from './worker.ts';

const POLL_MS = 300;
/** Objects that take no more of the quota must fit a clone. */
const FITTING_SHARE = 0.7;

export const save: Operation = (stage) => (worker) =>
  saveFrom(stage, worker.tenant(stage.ledger.cluster), stage.site.world.now);

/** One attempt without a quorum. It fails if the replica is unreachable, or within a restore. */
export async function saveFromReplica(stage: Stage, worker: Worker, id: number): Promise<void> {
  const { cluster } = stage.ledger;
  const runtime: Partial<TenantRuntime> = {
    ref: cluster.ref,
    source: worker.tenant(cluster).source,
    shards: () => shardsOf(cluster),
    decrypt: async ({ value }) => JSON.parse(new TextDecoder().decode(value)),
    configOf: async () => cluster.config,
  };
  try {
    const source = await openReplicaSource({ env: worker.env } as IsolateDeployment, runtime as TenantRuntime, id);
    await saveFrom(stage, source, undefined);
    stage.site.count('snapshot saved from one replica');
  } catch (error) {
    if (!hasCode(error, 400)) ifTransient(error);
  }
}

async function saveFrom(stage: Stage, source: ObjectSource, since: number | undefined): Promise<void> {
  const { site, ledger } = stage;
  const reader = await ObjectReader.of(source);
  const chunks: Buffer[] = [];
  for await (const chunk of snapshotChunks(reader, new Date(Date.now()))) {
    chunks.push(chunk);
    await sleep(site.world.between(0, 300));
  }
  const lines: Buffer[] = [];
  for await (const line of verifiedLines(chunks, initialReadState())) lines.push(line);
  const objects = objectsOf(lines.slice(1, -1).map(recordOf));
  ledger.checkCopy('snapshot', objects, since);
  stage.snapshots.push({ lines, objects });
  site.count('snapshot saved');
}

function recordOf(line: Buffer): { key: string; value: Uint8Array } {
  const { resource, object } = JSON.parse(line.toString());
  const { namespace = '', name } = object.metadata;
  return { key: keyFor(resource, namespace, name), value: Buffer.from(JSON.stringify(object)) };
}

/** The CLI's part. It outlives the Worker, and repeats the request that failed. */
export const restore: Operation = (stage) => {
  const { site, ledger, snapshots } = stage;
  if (snapshots.length === 0) return save(stage);
  const { lines, objects } = site.world.pick(snapshots);
  const size = Math.min(site.world.pick([4, 10, 100]), lines.some(({ length }) => length > 10_000) ? 8 : 100);
  let id: string | undefined;
  let part = 0;
  return async (worker) => {
    id ??= (await request(stage, worker, 'POST', '')).id;
    ledger.uploads.set(id, objects);
    try {
      for (; part * size < lines.length; part++)
        await request(
          stage,
          worker,
          'PUT',
          `id=${id}&part=${part}`,
          joinLines(lines.slice(part * size).slice(0, size)),
        );
      for (;;) {
        const { phase } = await request(stage, worker, 'GET', `id=${id}`);
        if (phase === 'Aborted') return site.count('restore aborted');
        if (phase === 'Done') return;
        await sleep(POLL_MS);
      }
    } catch (error) {
      if (!hasCode(error, 403, 409)) throw error;
      site.count(hasCode(error, 403) ? 'restore refused at the quota' : 'restore replaced by another');
    }
  };
};

async function request(
  { ledger }: Stage,
  worker: Worker,
  method: keyof typeof subresource,
  query: string,
  body: Uint8Array = new Uint8Array(0),
): Promise<RestoreStatus> {
  const response = await subresource[method]!({
    ...worker.managed(ledger.cluster),
    url: new URL(`https://gunwale/restore?${query}`),
    request: {
      method,
      headers: new Map([['content-length', `${body.length}`]]),
      signal: new AbortController().signal,
      body: [body],
      arrayBuffer: async () => new Uint8Array(body).buffer,
    },
    user: { name: 'gunwale:operator', groups: ['system:masters'] },
    mayEscalate: async () => false,
  } as unknown as SubresourceRequest);
  return response.json();
}

/** The first write of an earlier run has arrived late. */
function ifSuperseded(error: unknown): StepResult {
  if (!(error instanceof SupersededError)) throw error;
  return { pending: error.message };
}

/** The cluster controller, as far as restores need it. It runs only when asked to, or when a step said it is due. */
export function controller(stage: Stage): Task {
  let dueAt = Number.POSITIVE_INFINITY;
  // The marker is written together with work for the controller.
  const marker = restoreMarker(stage.ledger.cluster.ref);
  stage.site.recorder.history(`${stage.system.ref.uid}/${MAIN}`).onStep = ({ changes }) => {
    stage.reconcile ||= changes.some(({ key, value }) => key === marker && value !== undefined);
  };
  return async (worker) => {
    for (;;) {
      while (!stage.reconcile && Date.now() < dueAt) await sleep(POLL_MS);
      stage.reconcile = false;
      dueAt = 0;
      const result = await finishRestore(startRun(worker.managed(stage.ledger.cluster))).catch(ifSuperseded);
      if (result.pending === undefined) dueAt = result.dueAt ?? Number.POSITIVE_INFINITY;
    }
  };
}

/** Clones the cluster with its own limits, perhaps moves the clone, and deletes it. */
export const clone: Operation = (stage) => {
  const { site, ledger } = stage;
  const { storageQuotaBytes, compactionIntervalSeconds } = ledger.cluster.config;
  const name = `clone-${++stage.clones}`;
  const placement = anyPlacement(site.world, [1, 3]);
  const ref = { name, uid: tenantUidOf(name) as TenantUid, placement, members: firstMembers(placement) };
  const target = newCluster(ref, [], { storageQuotaBytes, compactionIntervalSeconds });
  const since = site.world.now;
  const steps: Task[] = [
    async (worker) => {
      await worker.tenant(target).updateSettings((current) => ({ ...current, state: 'provisioning' }));
      target.created = true;
    },
    (worker) => copy(stage, worker, target, since),
    ...(site.world.chance(0.3) ? [moveTo(stage, target, anyPlacement(site.world, [1, 3]))] : []),
    purge(stage, target),
  ];
  return async (worker) => {
    for (; steps[0] !== undefined; steps.shift()) await steps[0](worker);
  };
};

async function copy(stage: Stage, worker: Worker, target: Cluster, since: number): Promise<void> {
  const { site, ledger } = stage;
  try {
    while ((await cloneStep(worker.managed(target), worker.tenant(ledger.cluster))).pending) await sleep(POLL_MS);
  } catch (error) {
    // The first write of an earlier attempt has arrived late.
    if (error instanceof SupersededError) return copy(stage, worker, target, since);
    if (!(error instanceof PermanentError)) throw error;
    const sizes = ledger.historyOf(REGISTRY_PREFIX).timelines.map(({ peakBytes }) => peakBytes);
    if (Math.max(...sizes) > target.config.storageQuotaBytes * FITTING_SHARE) return site.count('clone refused');
    throw new Violation(`quota: ${error.message}`);
  }
  // Messages of an earlier attempt may still be on their way.
  await sleep(LATE_MS);
  ledger.checkCopy('clone', site.recorder.history(`${target.ref.uid}/${MAIN}`).current.objects(), since);
  site.count('cluster cloned');
}

/** Now and then one of three replicas never comes back, and the operator declares it lost. */
function purge({ site }: Stage, { ref }: Cluster): Task {
  const replicas = (): ReplicaObject[] => site.replicas(`${ref.uid}/${MAIN}`).filter(hasData);
  let lost: ReplicaObject[] | undefined;
  return async (worker) => {
    if (lost === undefined) {
      lost = replicas().length > 1 && site.world.chance(0.3) ? [site.world.pick(replicas())] : [];
      for (const object of lost) site.keepDown(object);
    }
    await purgeShard(
      worker.env,
      ref,
      lost.map(({ id }) => id),
    );
    const left = replicas().filter((object) => !lost!.includes(object));
    if (left.length > 0) throw new Violation(`purge: ${left.map(({ name }) => name).join()} still has data`);
    site.count(lost.length > 0 ? 'cluster purged without a lost replica' : 'cluster purged');
  };
}
