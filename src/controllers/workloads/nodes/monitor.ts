/** Finds silent nodes and plans NoExecute taints. It leaves the writes to each node's own item, so none can delay a check. */
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { againIn, type Outcome } from '../../runtime/outcome.ts';
import { isHeld } from '../standby.ts';
import { checking, closeInterval, isUnbroken, type Uptime, upSince } from '../uptime.ts';
import { planTaints, type TaintPlan } from './health.ts';
import { gracePeriod, type NodeState, readNodes } from './heartbeats.ts';
import { enqueueNew } from './objects.ts';

const [HEARTBEATS, PLAN] = ['node-heartbeats', 'node-plan'];
/** The default of kube-controller-manager. */
const STARTUP_GRACE_MS = 60_000;
/** By default a kubelet renews between any two checks, and the object can hibernate between them. */
const CHECKS_PER_PERIOD = 4;

interface Heartbeats {
  /** When each was first seen. */
  seen: [heartbeat: string, at: number][];
  uptime: Uptime;
  /** When the checks last resumed after downtime. */
  resumedAt: number;
}

export interface NodePlan extends TaintPlan {
  /** The last heartbeats of the nodes that must become Unknown. */
  silent: string[];
}

export const readPlan = (cluster: ControllerClient): Promise<NodePlan | undefined> => cluster.notes.get<NodePlan>(PLAN);

/** When the last downtime that the monitor noticed ended; 0 for none. */
export async function resumedAt(cluster: ControllerClient): Promise<number> {
  const note = await cluster.notes.get<Heartbeats>(HEARTBEATS);
  if (note === undefined) return 0;
  return isUnbroken(note.uptime, cluster.now, gracePeriod(cluster)) ? note.resumedAt : cluster.now;
}

/** Adds to `silent`, and returns the time of the next check. */
async function checkHeartbeats(
  cluster: ControllerClient,
  live: readonly NodeState[],
  silent: Set<string>,
): Promise<number> {
  const note = await cluster.notes.get<Heartbeats>(HEARTBEATS);
  const [known, grace, now] = [new Map(note?.seen), gracePeriod(cluster), cluster.now];
  const [since, interval] = [upSince(note?.uptime, now, grace), grace / CHECKS_PER_PERIOD];
  const seen: Heartbeats['seen'] = [];
  let nextCheck = Infinity;
  for (const { heartbeat, readiness } of live) {
    const seenAt = known.get(heartbeat) ?? now;
    const deadline = Math.max(seenAt, since) + (readiness === '' ? STARTUP_GRACE_MS : grace);
    if (deadline <= now) silent.add(heartbeat);
    if (silent.has(heartbeat)) continue;
    seen.push([heartbeat, seenAt]);
    nextCheck = Math.min(nextCheck, deadline, now + (now - seenAt < interval ? interval : closeInterval(grace)));
  }
  const next: Heartbeats = { seen, uptime: { since, nextCheck }, resumedAt: await resumedAt(cluster) };
  await cluster.notes.set(HEARTBEATS, seen.length > 0 ? next : undefined);
  return nextCheck;
}

async function check(cluster: ControllerClient): Promise<number> {
  const all = (await isHeld(cluster, 'kube-controller-manager')) ? [] : await readNodes(cluster);
  const previous = await readPlan(cluster);
  const live = all.filter(({ simulated, readiness }) => !simulated && readiness !== 'Unknown');
  const found = new Set(previous?.silent);
  const nextCheck = await checkHeartbeats(cluster, live, found);
  const silent = new Set(live.filter(({ heartbeat }) => found.has(heartbeat)));
  const expected = all.map((node) => (silent.has(node) ? { ...node, readiness: 'Unknown' } : node));
  const { due, changes, zones } = planTaints(expected, previous, cluster.now);
  const plan: NodePlan = { changes, zones, silent: [...silent].map(({ heartbeat }) => heartbeat) };
  await cluster.notes.set(PLAN, changes.length + zones.length + silent.size > 0 ? plan : undefined);
  const taints = new Map(changes);
  const work = all
    .filter((node) => silent.has(node) || taints.has(node.name))
    .map((node): [string, WorkItem] => [
      `${node.version} ${silent.has(node) && node.heartbeat} ${taints.get(node.name)}`,
      controllerWork('node-lifecycle', `node/${node.name}`),
    ]);
  await enqueueNew(cluster, PLAN, new Map(work));
  return Math.min(nextCheck, due);
}

export async function monitorNodes(cluster: ControllerClient): Promise<Outcome> {
  return againIn((await checking(cluster, HEARTBEATS, () => check(cluster))) - cluster.now);
}
