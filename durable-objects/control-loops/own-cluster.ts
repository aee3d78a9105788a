import { CLUSTER_FINALIZER } from '../../src/apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../src/apiserver/tenants/tenant.ts';
import { reconcileHere } from '../../src/management/lifecycle/runs/reconcile.ts';
import { runResponse } from '../../src/management/lifecycle/runs/remote.ts';
import type { RunResult } from '../../src/management/operations.ts';
import { tenantOfName } from '../../src/protocol/services/loops-object.ts';
import { Attempts } from './attempts.ts';
import { ClusterRuns, clusterOfTenant } from './cluster-runs.ts';
import { StoredState } from './stored-state.ts';
import type { TrialQueue } from './trial-queue.ts';

/**
 * Serves the runs that `system` hands to a tenant's ControlLoops object. It needs nothing of the loops, which may be unable
 * to start. It stores only which runs have not finished, and that is safe to lose.
 */
export class OwnCluster {
  readonly #ctx: DurableObjectState;
  readonly #trials: TrialQueue;
  #state: StoredState | undefined;
  #runs: ClusterRuns | undefined;
  #purged = false;

  constructor(ctx: DurableObjectState, trials: TrialQueue) {
    this.#ctx = ctx;
    this.#trials = trials;
  }

  serve(deployment: Deployment, query: URLSearchParams): Response {
    const run = this.#run(deployment, query.get('name') ?? '', query.has('stop'));
    this.#ctx.waitUntil(run.catch(() => undefined));
    return runResponse(run);
  }

  /** Nothing is stored afterwards, not even by the run that deletes the cluster. */
  purge(): void {
    this.#purged = true;
    this.#state?.stop();
  }

  async #run(deployment: Deployment, name: string, stopOnly: boolean): Promise<RunResult> {
    const cluster = await clusterOfTenant(deployment, { name, uid: tenantOfName(this.#ctx.id.name!) });
    if (cluster === undefined) return { dueAt: Infinity };
    const { deletionTimestamp, finalizers } = cluster.metadata;
    const isErased = deletionTimestamp !== undefined && !finalizers?.includes(CLUSTER_FINALIZER);
    if (this.#purged || isErased) return reconcileHere(deployment, cluster, { stopOnly: true });
    const state = this.#state ?? (await StoredState.open(this.#ctx.storage, 'cluster-runs'));
    this.#state ??= state;
    this.#runs ??= new ClusterRuns(state, new Attempts(state, this.#trials, () => deployment.now().getTime(), false));
    return this.#runs.run(deployment, cluster, stopOnly);
  }
}
