/** The operator's route, as both the Worker and the CLI see it. */

import * as v from 'valibot';
import { unshardable } from '../../keyspace/shared/shards.ts';
import { RELEASES, type Release } from '../../machinery/api/releases.ts';
import type { Placement } from '../../protocol/groups/placement.ts';

export const CLUSTER_PATH = '/gunwale/v1/clusters/default';
/** Unlike the route above, it also serves a cluster whose settings cannot be changed there. */
export const VERSION_PATH: string = `${CLUSTER_PATH}/version`;
export const CLUSTERS = { group: '', name: 'clusters' };
/** Limit on a cluster's settings as JSON. Every isolate reads them. */
export const MAX_SETTINGS_BYTES = 1 << 20;

export const clusterUpdateSchema = v.strictObject({
  /** Top-level fields of the configuration. Each replaces the stored one. */
  settings: v.optional(v.record(v.string(), v.unknown()), {}),
  /** Resets the fields that are not given, except `kubernetesVersion`. */
  replace: v.optional(v.boolean(), false),
  rotateAdminToken: v.optional(v.boolean(), false),
  /** Resources that get their own shard, if this creates the cluster. */
  shards: v.optional(
    v.array(
      v.pipe(
        v.string(),
        v.check(
          (name) => !unshardable(name),
          ({ input }) => unshardable(input)!,
        ),
      ),
    ),
  ),
  /** Only checks the update. */
  dryRun: v.optional(v.boolean(), false),
});

export const versionUpdateSchema = v.strictObject({
  kubernetesVersion: v.picklist(RELEASES),
  dryRun: v.optional(v.boolean(), false),
});

export type ClusterUpdate = v.InferInput<typeof clusterUpdateSchema>;

export interface ClusterInfo {
  name: string;
  placement: Placement;
  adminToken: string;
  clientCertificates: boolean;
  /** Absent in the responses of earlier releases, which serve 1.36. */
  kubernetesVersion?: Release;
  /** Without secrets, as in a Cluster's status. Absent in 0.3.0 and earlier. */
  settings?: Record<string, unknown> | undefined;
  /** The flags behind them. */
  flags?: Record<string, string> | undefined;
}
