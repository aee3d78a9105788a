/** Hands over to a real kube-controller-manager or kube-scheduler while it holds its lease, and takes over again. */
import { builtinRow } from '../../apiserver/admission/lookup.ts';
import type { Config } from '../../apiserver/config/index.ts';
import { servedApis } from '../../apiserver/config/served-apis.ts';
import { groupKindOf } from '../../apiserver/resources/change.ts';
import { keyOf } from '../../apiserver/resources/keys.ts';
import { wakesWorkloads, workloadWork } from '../../apiserver/resources/workload-triggers/index.ts';
import { durationOf, type LeaderLease, RENEWAL_MS } from '../../apiserver/resources/workload-triggers/leases.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { controllerWork, parseControllerWork } from '../../protocol/services/controller-work.ts';
import type { ControllerClient } from '../runtime/client.ts';
import { Resources } from '../runtime/locate.ts';
import type { Outcome } from '../runtime/outcome.ts';
import { checking, closeInterval, fingerprint, type Uptime, upSince } from './uptime.ts';

const leases = builtinRow('coordination.k8s.io/v1', 'leases');
/** A free lease is not read again for this long. A real process takes longer than that to fill its caches. */
const FREE_MS = 1_000;

const freeUntil = new WeakMap<Config, Map<string, number>>();

interface LeaseNote {
  renewal: string;
  /** When that renewal was first seen. */
  seenAt: number;
  uptime?: Uptime;
  expired?: true;
}

const noteKey = (name: string): string => `leader-lease ${name}`;
const renewalOf = (lease: KubeObject): string => fingerprint(lease.metadata.uid, lease.spec);

/** How long ago the holder was seen to renew the lease. Undefined if it is free or has expired. */
async function renewalAge(cluster: ControllerClient, name: LeaderLease): Promise<number | undefined> {
  const lease = await cluster.get(leases, 'kube-system', name);
  if (lease === undefined || durationOf(lease) === 0) return undefined;
  const note = await cluster.notes.get<LeaseNote>(noteKey(name));
  if (note?.renewal === renewalOf(lease)) return note.expired ? undefined : cluster.now - note.seenAt;
  // A write cannot tell that it renews an expired lease, so nothing may be waiting for this one to end.
  if (note === undefined || note.expired) await cluster.enqueue([controllerWork('standby', name)]);
  return 0;
}

export async function isHeld(cluster: ControllerClient, lease: LeaderLease): Promise<boolean> {
  const known = freeUntil.get(cluster.connection.config) ?? new Map<string, number>();
  freeUntil.set(cluster.connection.config, known);
  if (cluster.now < (known.get(lease) ?? 0)) return false;
  // Only a held lease makes work be dropped, so only that needs a quorum.
  const { records } = await cluster.connection.keyspace.get([keyOf(leases, 'kube-system', lease)], { type: 'leader' });
  const hasHolder = records[0] !== undefined && durationOf(decodeStored(records[0])) > 0;
  if (hasHolder && (await renewalAge(cluster, lease)) !== undefined) return true;
  known.set(lease, cluster.now + FREE_MS);
  return false;
}

/** As {@link isHeld}, without relying on an earlier read. */
export function isHeldNow(cluster: ControllerClient, lease: LeaderLease): Promise<boolean> {
  freeUntil.get(cluster.connection.config)?.delete(lease);
  return isHeld(cluster, lease);
}

/** Whether a process is running. A lease with a long duration is held for longer than that. */
export const isRenewed = async (cluster: ControllerClient, lease: LeaderLease): Promise<boolean> =>
  ((await renewalAge(cluster, lease)) ?? Infinity) < RENEWAL_MS;

/** Returns the time until the next check, or 0 if the lease is free or has expired. */
async function checkLease(cluster: ControllerClient, name: string): Promise<number> {
  const lease = await cluster.get(leases, 'kube-system', name);
  const duration = durationOf(lease);
  if (lease === undefined || duration === 0) {
    await cluster.notes.set(noteKey(name), undefined);
    return 0;
  }
  const note = await cluster.notes.get<LeaseNote>(noteKey(name));
  const [renewal, now] = [renewalOf(lease), cluster.now];
  if (note?.renewal === renewal && note.expired) return 0;
  const seenAt = note?.renewal === renewal ? note.seenAt : now;
  // Only the end of a long duration is watched.
  const period = Math.min(duration, RENEWAL_MS);
  const since = upSince(note?.uptime, now, period);
  const end = Math.max(seenAt + duration, since + period);
  if (end <= now) {
    await cluster.notes.set(noteKey(name), { renewal, seenAt, expired: true } satisfies LeaseNote);
    return 0;
  }
  if (now - seenAt >= period && now < end - period) {
    await cluster.notes.set(noteKey(name), { renewal, seenAt } satisfies LeaseNote);
    return end - period - now;
  }
  const nextCheck = Math.min(end, now + (now - seenAt < period / 3 ? period / 3 : closeInterval(period)));
  await cluster.notes.set(noteKey(name), { renewal, seenAt, uptime: { since, nextCheck } } satisfies LeaseNote);
  return nextCheck - now;
}

/** Work is dropped while a lease is held, so its end is followed by a look at every object. */
export async function awaitLease(cluster: ControllerClient, lease: string): Promise<Outcome> {
  freeUntil.delete(cluster.connection.config);
  const again = await checking(cluster, noteKey(lease), () => checkLease(cluster, lease));
  if (again > 0) return { again };
  await catchUpWorkloads(cluster, false);
  return 'done';
}

/** Gives the workload controllers the work of every existing object, as if it were new. */
export async function catchUpWorkloads(cluster: ControllerClient, withLeases = true): Promise<void> {
  const { config } = cluster.connection;
  const served = new Resources([...servedApis(config).values()].flatMap((rows) => [...rows.values()]));
  for (const resource of served.all()) {
    if (!wakesWorkloads(groupKindOf({ apiVersion: resource.groupVersion, kind: resource.kind }))) continue;
    await cluster.enqueueFor(resource, {}, (object) =>
      workloadWork({ object }, config).filter(
        (work) => withLeases || parseControllerWork(work)?.controller !== 'standby',
      ),
    );
  }
}
