/** What a cluster's traffic is billed for once compaction runs. */
import { setTimeout as sleep } from 'node:timers/promises';
import { DEFERRAL } from '../../../../durable-objects/replica/driver/writes/deferral.ts';
import { billOf, LOG_EVENT_BYTES, OBJECT_GIGABYTES } from '../../../../src/apiserver/metrics/cost.ts';
import type { Overview } from '../../../../src/apiserver/tenants/overview.ts';
import { MESSAGES_PER_REQUEST } from '../../../../src/protocol/services/object-usage.ts';
import type { ObjectUsage } from '../model.ts';
import type { Rig } from '../rig.ts';
import type { RigCluster } from './tenants.ts';

export interface PerMinute {
  writes: number;
  workerRequests: number;
  /** Calls, alarms, and a twentieth of the WebSocket messages that objects received. */
  billedRequests: number;
  rowsWritten: number;
  rowsRead: number;
  /** Summed over all objects. */
  activeSeconds: number;
  /** The replicas' part of the rows and of the active seconds. */
  ofReplicas: { rowsWritten: number; activeSeconds: number };
  workerCpuMs: number;
  logBytes: number;
  /** The size of all replicas at the end. */
  storedBytes: number;
}

export interface Load {
  cluster: Pick<RigCluster, 'uid' | 'json'>;
  /** So far. */
  writes(): Promise<number>;
  /** Throws the first error of any client. */
  check(): void;
  /** The measurement lasts at least until this resolves. */
  run(): Promise<void>;
  stop(): Promise<void>;
}

export interface Measured extends PerMinute {
  minutes: number;
  /** Totals by name, without the write-back. */
  objects: Record<string, ObjectUsage>;
}

/** The write-back follows a compaction within this time. */
const SETTLE_MS = 1_000;

/** The rig's own work is in its CPU time, so this is the figure of `gunwale usage`. */
const CPU_MS_PER_REQUEST = 8;

/** The price of what objects have used, and of so many requests to the Worker. */
export function dollarsOf(objects: readonly Partial<ObjectUsage>[], requests: number): number {
  const sum = (count: keyof ObjectUsage): number => objects.reduce((total, used) => total + (used[count] ?? 0), 0);
  return billOf({
    rowsWritten: sum('rowsWritten'),
    rowsRead: sum('rowsRead'),
    gigabyteSeconds: (sum('activeMs') / 1000) * OBJECT_GIGABYTES,
    billedRequests: sum('objectRequests') + sum('objectMessages') / MESSAGES_PER_REQUEST,
    workerRequests: requests,
    workerCpuMs: requests * CPU_MS_PER_REQUEST,
    logGigabytes: 0,
    storedGigabytes: 0,
  }).dollars;
}

const ofReplicas = (objects: Record<string, ObjectUsage>, uid: string, count: keyof ObjectUsage): number =>
  Object.entries(objects).reduce((sum, [name, used]) => sum + (name.startsWith(`${uid}/main/`) ? used[count] : 0), 0);

/** The rows that the replicas write back once the traffic has stopped: at the latest, when the whole history is compacted. */
async function writeBackRows(rig: Rig, uid: string): Promise<number> {
  await rig.resetCounts();
  for (let done = false; !done; await sleep(SETTLE_MS)) {
    const { quiescent, scalars } = await rig.replicaStatus(1, uid);
    done = quiescent && scalars.compacted === scalars.revision;
  }
  return ofReplicas(await rig.objectUsage(), uid, 'rowsWritten');
}

/**
 * Measures from one compaction to a later one. Steady traffic defers the write-back for longer than that, so one is awaited
 * at the end, and its rows are spread over the minutes that a deferral lasts at the measured rate.
 */
export async function measureLoad(rig: Rig, load: Load): Promise<Measured> {
  const { uid } = load.cluster;
  const scalars = async () => (await rig.replicaStatus(1, uid)).scalars;
  const compactionPast = async (revision: number) => {
    for (; (await scalars()).compacted <= revision; await sleep(500)) load.check();
    await sleep(SETTLE_MS);
  };
  await rig.configure({ rtt: 100 });
  await compactionPast((await scalars()).revision);
  await rig.resetCounts();
  const [startedAt, writesBefore, before] = [Date.now(), await load.writes(), await rig.replicaStatus(1, uid)];
  await load.run();
  await compactionPast((await scalars()).compacted);
  const [usage, objects] = [await rig.usage(), await rig.objectUsage()];
  load.check();
  const minutes = (Date.now() - startedAt) / 60_000;
  const writes = (await load.writes()) - writesBefore;
  const after = await rig.replicaStatus(1, uid);
  const { groups } = await load.cluster.json<Overview>('/gunwale/overview');
  const storedBytes = groups[0]!.replicas.reduce((sum, { databaseBytes = 0 }) => sum + databaseBytes, 0);
  await load.stop();
  const entries = after.lastIndex - before.lastIndex;
  const bytes = (entries * after.logBytes) / (after.lastIndex - after.firstIndex + 1);
  const deferrals = Math.max(entries / DEFERRAL.entries, bytes / DEFERRAL.bytes, (minutes * 60_000) / DEFERRAL.ms);
  const deferredRows = deferrals * (await writeBackRows(rig, uid));
  return {
    minutes,
    objects,
    ofReplicas: {
      rowsWritten: (ofReplicas(objects, uid, 'rowsWritten') + deferredRows) / minutes,
      activeSeconds: ofReplicas(objects, uid, 'activeMs') / 1000 / minutes,
    },
    writes: writes / minutes,
    workerRequests: usage.workerRequests / minutes,
    billedRequests: (usage.objectRequests + usage.objectMessages / MESSAGES_PER_REQUEST) / minutes,
    rowsWritten: (usage.rowsWritten + deferredRows) / minutes,
    rowsRead: usage.rowsRead / minutes,
    activeSeconds: usage.activeMs / 1000 / minutes,
    workerCpuMs: usage.workerCpuMs / minutes,
    logBytes: (usage.logBytes + usage.logEvents * LOG_EVENT_BYTES) / minutes,
    storedBytes,
  };
}
