/** Keeps the eviction timers of a node with NoExecute taints, and queues the pods whose time is up. */

import { nameOf } from '../../../apiserver/resources/change.ts';
import { isDeleting, readinessOf } from '../../../apiserver/resources/controlled.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { againIn, type Outcome } from '../../runtime/outcome.ts';
import { readList } from '../../runtime/views.ts';
import { pods } from '../pods.ts';
import { isHeld } from '../standby.ts';
import { checking, closeInterval, upSince } from '../uptime.ts';
import {
  evictingTaints,
  evictionOf,
  type HealthHold,
  isLimitedByHealth,
  type TaintNote,
  taintNoteKey,
  toleratedFor,
  tolerationsOf,
} from './eviction-time.ts';
import { isHealthTaint } from './health.ts';
import { gracePeriod, heartbeatOf } from './heartbeats.ts';
import { resumedAt } from './monitor.ts';
import { enqueueNew, nodes } from './objects.ts';
import { announceEviction } from './pod-eviction.ts';

/** For each taint and toleration of a pod. */
const TAINT_STEPS = 100;

interface Resident {
  metadata: { namespace: string; name: string; uid: string };
  tolerations: JsonObject[];
}

function residentOf(pod: KubeObject): Resident | undefined {
  const { namespace = '', name = '', uid = '' } = pod.metadata;
  return isDeleting(pod) ? undefined : { metadata: { namespace, name, uid }, tolerations: tolerationsOf(pod) };
}

async function residentsOf(cluster: ControllerClient, node: string): Promise<Resident[]> {
  const view = { name: 'tolerations', resource: pods, filter: { term: `node:${node}` }, summarize: residentOf };
  return readList(cluster, view);
}

async function dropTimers(cluster: ControllerClient, name: string): Promise<void> {
  await cluster.notes.set(taintNoteKey(name), undefined);
  await enqueueNew(cluster, taintNoteKey(name), new Map());
}

/** A node gets a grace period to report its status after downtime, and once when its heartbeats return. */
function holdOf(
  known: HealthHold | undefined,
  heartbeat: string | undefined,
  resumed: number,
  now: number,
  grace: number,
): HealthHold {
  if (known === undefined) return { heartbeat, until: resumed + grace };
  if (known.isBack) return known;
  const isBack = known.heartbeat !== undefined && heartbeat !== undefined && heartbeat !== known.heartbeat;
  return isBack ? { heartbeat: undefined, until: now + grace, isBack } : { heartbeat, until: known.until };
}

/** Returns the time of the next check. */
async function checkTimers(
  cluster: ControllerClient,
  node: KubeObject,
  taints: readonly JsonObject[],
): Promise<number> {
  const [key, uid] = [taintNoteKey(nameOf(node)), node.metadata.uid!];
  const residents = await residentsOf(cluster, nameOf(node));
  const heartbeat = readinessOf(node) === 'Unknown' ? await heartbeatOf(cluster, node) : undefined;
  const resumed = await resumedAt(cluster);
  const stored = await cluster.notes.get<TaintNote>(key);
  const note = stored?.uid === uid ? stored : undefined;
  const [known, grace, now] = [new Map(note?.timers), gracePeriod(cluster), cluster.now];
  const since = upSince(note?.uptime, now, grace);
  const health = taints.some(isHealthTaint) ? holdOf(note?.health, heartbeat, resumed, now, grace) : undefined;
  const { config } = cluster.connection;
  const timers: TaintNote['timers'] = [];
  const work = new Map<string, WorkItem>();
  let [nextCheck, nextWatch] = [Infinity, Infinity];
  for (const { metadata: pod, tolerations } of residents) {
    await cluster.meter.spend(TAINT_STEPS * (taints.length + tolerations.length));
    const duration = toleratedFor(tolerations, taints, config);
    if (duration === Infinity) continue;
    // As upstream, a running timer is only cancelled, or replaced by an immediate eviction.
    const running = known.get(pod.uid);
    const timer = running && (duration > 0 || running.duration === 0) ? running : { startedAt: now, duration };
    timers.push([pod.uid, timer]);
    const { watchFrom, at } = evictionOf(
      timer,
      isLimitedByHealth(tolerations, taints, config) ? health : undefined,
      since,
      grace,
    );
    if (at <= now)
      work.set(
        `${pod.uid} ${node.metadata.resourceVersion}`,
        controllerWork('pod-eviction', `${pod.namespace}/${pod.name}`),
      );
    else if (watchFrom > now) nextWatch = Math.min(nextWatch, watchFrom);
    else nextCheck = Math.min(nextCheck, at, now + closeInterval(grace));
  }
  // The queued evictions rely on this check for a while.
  const validUntil = nextCheck === Infinity && work.size > 0 ? now + 2 * closeInterval(grace) : nextCheck;
  const uptime = validUntil < Infinity ? { since, nextCheck: validUntil } : undefined;
  await cluster.notes.set(key, timers.length > 0 ? ({ uid, timers, uptime, health } satisfies TaintNote) : undefined);
  await enqueueNew(cluster, key, work);
  return Math.min(nextCheck, nextWatch);
}

/** The node may have been tainted again already, which must not continue the old timers. */
async function cancel(cluster: ControllerClient, name: string, lifted: readonly JsonObject[]): Promise<void> {
  await dropTimers(cluster, name);
  await cluster.enqueue([controllerWork('taint-eviction', name)]);
  for (const { metadata, tolerations } of await residentsOf(cluster, name)) {
    await cluster.meter.spend(TAINT_STEPS * (lifted.length + tolerations.length));
    if (toleratedFor(tolerations, lifted, cluster.connection.config) < Infinity)
      await announceEviction(cluster, { apiVersion: 'v1', kind: 'Pod', metadata }, 'Cancelling deletion of');
  }
}

/** Items are `NODE`, or `NODE/TAINTS` with the JSON of its last NoExecute taints once they are removed. */
export async function syncEvictionTimers(cluster: ControllerClient, item: string): Promise<Outcome> {
  const [, name = '', lifted] = /^([^/]*)(?:\/(.*))?$/s.exec(item)!;
  return checking(cluster, taintNoteKey(name), async () => {
    const node = (await isHeld(cluster, 'kube-controller-manager')) ? undefined : await cluster.get(nodes, '', name);
    const taints = node === undefined ? [] : evictingTaints(node);
    if (node !== undefined && lifted !== undefined) await cancel(cluster, name, JSON.parse(lifted) as JsonObject[]);
    else if (node === undefined || taints.length === 0) await dropTimers(cluster, name);
    else return againIn((await checkTimers(cluster, node, taints)) - cluster.now);
    return 'done';
  });
}
