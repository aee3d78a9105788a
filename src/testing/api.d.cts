/// <reference lib="esnext.disposable" />
import type { ClusterOptions } from './options.cjs';

export type { ClusterOptions };

/** A running cluster. It ends with the test process at the latest. */
export interface Cluster extends AsyncDisposable {
  /** Path of an administrator's kubeconfig. */
  readonly kubeconfig: string;
  /** The API server's address. It has no path. */
  readonly url: string;
  /** For {@link attachCluster} in another process. It is the path of a private file, and no secret itself. */
  readonly handle: string;
  /** Starts an independent copy with this cluster's objects, options and controllers. */
  clone(): Promise<Cluster>;
  /** Removes the cluster. For one from {@link startCluster}, also all that was cloned from it. Can be repeated. */
  stop(): Promise<void>;
}

/** Starts a cluster on a free port, and resolves when it and its simulated nodes are ready. */
export function startCluster(options?: ClusterOptions): Promise<Cluster>;

/**
 * Uses a cluster that another process has started. `stop()`, or the end of this process, removes the clones that were taken
 * through the result, and leaves the cluster running. Rejects if `handle` is undefined, as from an unset variable.
 */
export function attachCluster(handle: string | undefined): Promise<Cluster>;
