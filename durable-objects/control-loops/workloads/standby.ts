/** Hands over to a real kube-controller-manager or kube-scheduler while it holds its lease, and takes over again. */
import { builtinRow } from '../../../src/admission/lookup.ts';
import type { Config } from '../../../src/config/index.ts';
import { servedApis } from '../../../src/config/served-apis.ts';
import { parseControllerWork } from '../../../src/protocol/controller-work.ts';
import { groupKindOf } from '../../../src/resources/change.ts';
import { wakesWorkloads, workloadWork } from '../../../src/resources/workload-triggers/index.ts';
import { heldUntil, type LeaderLease } from '../../../src/resources/workload-triggers/leases.ts';
import type { Cluster } from '../cluster.ts';
import { Resources } from '../locate.ts';
import type { Outcome } from '../outcome.ts';

const leases = builtinRow('coordination.k8s.io/v1', 'leases');
/** A free lease is not read again for this long. A real process takes longer than that to fill its caches. */
const FREE_MS = 1_000;

const freeUntil = new WeakMap<Config, Map<string, number>>();

const remaining = async (cluster: Cluster, lease: string): Promise<number> =>
  heldUntil(await cluster.get(leases, 'kube-system', lease)) - cluster.now;

export async function isHeld(cluster: Cluster, lease: LeaderLease): Promise<boolean> {
  const known = freeUntil.get(cluster.connection.config) ?? new Map<string, number>();
  freeUntil.set(cluster.connection.config, known);
  if (cluster.now < (known.get(lease) ?? 0)) return false;
  if ((await remaining(cluster, lease)) > 0) return true;
  known.set(lease, cluster.now + FREE_MS);
  return false;
}

/** Work is dropped while a lease is held, so its end is followed by a look at every object. */
export async function awaitLease(cluster: Cluster, lease: string): Promise<Outcome> {
  freeUntil.delete(cluster.connection.config);
  const again = await remaining(cluster, lease);
  if (again > 0) return { again };
  await catchUpWorkloads(cluster, false);
  return 'done';
}

/** Gives the workload controllers the work of every existing object, as if it were new. */
export async function catchUpWorkloads(cluster: Cluster, withLeases = true): Promise<void> {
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
