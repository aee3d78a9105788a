import type { ClusterObject } from '../../src/apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../src/apiserver/tenants/tenant.ts';
import { retryLoops } from '../../src/management/lifecycle/loop-health.ts';
import { readCluster } from '../../src/management/lifecycle/objects.ts';
import { expiryOf } from '../../src/management/lifecycle/runs/expiry.ts';
import { reconcileHere, reportFailure } from '../../src/management/lifecycle/runs/reconcile.ts';
import { runRemotely } from '../../src/management/lifecycle/runs/remote.ts';
import { isStopOnly, type RunTarget, tenantUidFor } from '../../src/management/lifecycle/runs/target.ts';
import { RECONCILED, unmet, updateStatus } from '../../src/management/lifecycle/status.ts';
import type { RunResult } from '../../src/management/operations.ts';
import { steps } from '../../src/management/steps.ts';
import { logPlatformError } from '../../src/protocol/platform-errors.ts';
import { SupersededError } from '../../src/protocol/storage/operation-record.ts';
import { within } from '../../src/protocol/within.ts';
import { type Attempts, attemptKey } from './attempts.ts';
import type { StoredState } from './stored-state.ts';

const STEPS = { controllers: retryLoops, ...steps };
const MAX_CLUSTERS = 1_000;
/** A run works in slices of seconds. After this time it is retried, which supersedes it. */
const RUN_TIMEOUT_MS = 120_000;
const STOP_TIMEOUT_MS = 10_000;
const MESSAGE =
  'the Cluster controller started on this cluster several times and never finished, and has set it aside; ' +
  'change the spec or delete the cluster to try again';

/** Undefined if the tenant's Cluster is gone, even if another has taken its name. */
export async function clusterOfTenant(
  deployment: Deployment,
  { name, uid }: Pick<RunTarget, 'name' | 'uid'>,
): Promise<ClusterObject | undefined> {
  const cluster = await readCluster(deployment.system.keyspace(), name);
  return cluster !== undefined && (await tenantUidFor(deployment, cluster)) === uid ? cluster : undefined;
}

/** Runs the Cluster controller, and sets aside a cluster whose runs never finish until it changes or expires. */
export class ClusterRuns {
  readonly #attempts: Attempts;
  /** By kind of run, the version of the Cluster that was set aside. */
  readonly #setAside: Map<string, string>;
  /** By name, the latest run in this object. */
  readonly #running = new Map<string, AbortController>();

  constructor(state: StoredState, attempts: Attempts) {
    this.#attempts = attempts;
    this.#setAside = new Map(
      state.part('clustersSetAside', () =>
        this.#setAside.size > 0 ? [...this.#setAside].slice(-MAX_CLUSTERS) : undefined,
      ),
    );
  }

  /** For the object of `system`: has the cluster's own object do the run. A failure to do so shows in the status. */
  dispatch(deployment: Deployment, target: RunTarget): Promise<RunResult> {
    return within(RUN_TIMEOUT_MS, this.#dispatch(deployment, target)).catch(async (error: unknown) => {
      const cluster = await clusterOfTenant(deployment, target);
      if (cluster?.metadata.generation === target.generation) await reportFailure(deployment, cluster, error);
      throw error;
    });
  }

  async #dispatch(deployment: Deployment, target: RunTarget): Promise<RunResult> {
    const here = async (stopOnly: boolean): Promise<RunResult> => {
      const cluster = await clusterOfTenant(deployment, target);
      return cluster === undefined ? { dueAt: Infinity } : this.run(deployment, cluster, stopOnly);
    };
    const stopOnly = isStopOnly(target);
    // Each call of an object to itself would deepen the chain of invocations.
    if (target.uid === deployment.system.ref.uid) return here(stopOnly);
    const run = runRemotely(deployment.env, target, stopOnly).then((result) => result ?? here(stopOnly));
    if (target.stop === undefined || target.isApart) return run;
    // The tenant's controllers may be what has taken its object down. A stop runs nothing of the tenant's.
    return within(STOP_TIMEOUT_MS, run).catch((error: unknown) => {
      logPlatformError('stopping a cluster from its own object', error);
      return here(true);
    });
  }

  /** Runs the steps in this object. An earlier run for the cluster ends at its next step. */
  async run(deployment: Deployment, cluster: ClusterObject, stopOnly: boolean): Promise<RunResult> {
    const { name } = cluster.metadata;
    const controller = new AbortController();
    this.#running.get(name)?.abort(new SupersededError());
    this.#running.set(name, controller);
    // A suspect waits for its trial, so a stop is not judged by the other runs.
    const kind = stopOnly ? `${name}/stop` : name;
    const work = (): Promise<RunResult> =>
      reconcileHere(deployment, cluster, { steps: STEPS, stopOnly, signal: controller.signal });
    try {
      const { notBefore } = this.#attempts;
      if (!stopOnly && deployment.now().getTime() < notBefore) return { dueAt: notBefore };
      return (await this.#skip(deployment, cluster, kind)) ?? (await this.#attempts.run(keyOf(kind), work));
    } finally {
      if (this.#running.get(name) === controller) this.#running.delete(name);
      await this.#attempts.rest();
    }
  }

  /** Undefined unless the run is set aside. */
  async #skip(deployment: Deployment, cluster: ClusterObject, kind: string): Promise<RunResult | undefined> {
    const { name, uid, generation } = cluster.metadata;
    const [key, expiry] = [keyOf(kind), expiryOf(cluster)];
    const expired = expiry <= deployment.now().getTime();
    const version = `${uid} ${generation} ${expired}`;
    if (this.#attempts.isHopeless(key)) {
      console.error(`cluster ${name}: set aside the run of the Cluster controller, which never finished`);
      this.#setAside.set(kind, version);
      this.#attempts.giveUp(key);
    }
    if (this.#setAside.get(kind) !== version) {
      if (this.#setAside.delete(kind)) this.#attempts.reprieve(key);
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

const keyOf = (kind: string): string => attemptKey('cluster', kind);
