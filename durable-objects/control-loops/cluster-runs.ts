import { retryLoops } from '../../src/apiserver/management/lifecycle/loop-health.ts';
import { initialRef, readCluster } from '../../src/apiserver/management/lifecycle/objects.ts';
import { type RunResult, reconcileCluster, reconcileHere } from '../../src/apiserver/management/lifecycle/reconcile.ts';
import { expiryOf, RECONCILED, unmet, updateStatus } from '../../src/apiserver/management/lifecycle/status.ts';
import { steps } from '../../src/apiserver/management/steps.ts';
import type { Deployment } from '../../src/apiserver/tenants/tenant.ts';
import { type Attempts, attemptKey } from './attempts.ts';
import type { StoredState } from './stored-state.ts';

const STEPS = { controllers: retryLoops, ...steps };
const MAX_CLUSTERS = 1_000;
const MESSAGE =
  'the Cluster controller started on this cluster several times and never finished, and has set it aside; ' +
  'change the spec or delete the cluster to try again';

/** The run that `system` hands to the ControlLoops object of tenant `uid`, which works on no other cluster. */
export async function reconcileOwnCluster(deployment: Deployment, name: string, uid: string): Promise<RunResult> {
  const cluster = await readCluster(deployment.system.keyspace(), name);
  const isOwn = cluster !== undefined && initialRef(cluster).uid === uid;
  return isOwn ? reconcileHere(deployment, cluster, STEPS) : { dueAt: Infinity };
}

/** Runs the Cluster controller, and sets aside a cluster whose runs never finish until it changes or expires. */
export class ClusterRuns {
  readonly #attempts: Attempts;
  /** By name, the version of the Cluster that was set aside. */
  readonly #setAside: Map<string, string>;

  constructor(state: StoredState, attempts: Attempts) {
    this.#attempts = attempts;
    this.#setAside = new Map(
      state.part('clustersSetAside', () =>
        this.#setAside.size > 0 ? [...this.#setAside].slice(-MAX_CLUSTERS) : undefined,
      ),
    );
  }

  async reconcile(deployment: Deployment, name: string): Promise<RunResult> {
    const key = attemptKey('cluster', name);
    const isKnown = this.#attempts.isHopeless(key) || this.#setAside.has(name);
    const skipped = isKnown ? await this.#skip(deployment, name, key) : undefined;
    return skipped ?? this.#attempts.run(key, () => reconcileCluster(deployment, name, STEPS));
  }

  /** Undefined if the cluster gets another trial. */
  async #skip(deployment: Deployment, name: string, key: string): Promise<RunResult | undefined> {
    const cluster = await readCluster(deployment.system.keyspace(), name);
    const expiry = cluster === undefined ? 0 : expiryOf(cluster);
    const expired = expiry <= deployment.now().getTime();
    const version = `${cluster?.metadata.uid} ${cluster?.metadata.generation} ${expired}`;
    if (this.#attempts.isHopeless(key)) {
      console.error(`cluster ${name}: set aside the run of the Cluster controller, which never finished`);
      this.#setAside.set(name, version);
      this.#attempts.giveUp(key);
    }
    if (cluster === undefined || this.#setAside.get(name) !== version) {
      this.#setAside.delete(name);
      this.#attempts.reprieve(key);
      return undefined;
    }
    // Writing to this object may be what never finishes.
    const report = attemptKey('cluster status', name);
    if (!this.#attempts.isHopeless(report))
      await this.#attempts.run(report, () =>
        updateStatus(deployment, cluster, {}, [unmet(RECONCILED, 'Failed', MESSAGE)]),
      );
    return { dueAt: expired ? Infinity : expiry };
  }
}
