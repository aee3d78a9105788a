/** The `Cluster` resource of the management API, as the Worker and the CLI see it. */

import type { ShardSpec } from '../../keyspace/shared/shards.ts';
import type { ObjectMeta } from '../../machinery/api/object.ts';
import type { Release } from '../../machinery/api/releases.ts';
import type { Subject } from '../../machinery/status/status.ts';
import { type Placement, tenantUidParts } from '../../protocol/groups/placement.ts';
import type { Protection } from '../config/protections.ts';
import type { HostClaim } from './node-hosts.ts';

export const TENANCY_GROUP = 'tenancy.gunwale.dev';
export const TENANCY_VERSION: string = `${TENANCY_GROUP}/v1`;
/** Below the URL of cluster `system`. */
export const CLUSTERS_PATH: string = `/apis/${TENANCY_VERSION}/clusters`;
/** Key prefix of the objects in `system`. */
export const CLUSTERS_PREFIX: string = `/registry/${TENANCY_GROUP}/clusters/`;
/** Subjects of status errors. */
export const CLUSTER_RESOURCE: Subject = { group: TENANCY_GROUP, name: 'clusters' };
export const CLUSTER_KIND: Subject = { group: TENANCY_GROUP, name: 'Cluster' };

export const CLUSTER_FINALIZER: string = `${TENANCY_GROUP}/purge`;
/** The owner's user name, and a digest of it for selectors. */
export const OWNER_ANNOTATION: string = `${TENANCY_GROUP}/owner`;
export const OWNER_LABEL: string = `${TENANCY_GROUP}/owner-id`;
/** The tenant uid of a clone's source. */
export const SOURCE_ANNOTATION: string = `${TENANCY_GROUP}/source-uid`;
/** Of a cluster that was restored after its deletion: the tenant uid that it had first. Only the server sets it. */
export const ORIGINAL_UID_ANNOTATION: string = `${TENANCY_GROUP}/original-uid`;
/** The user with `escalate` who suspended the cluster. */
export const SUSPENDED_BY_ANNOTATION: string = `${TENANCY_GROUP}/suspended-by`;
/** `false`: the cluster's scheduled snapshots may be removed some time after its deletion. */
export const KEEP_SNAPSHOTS_ANNOTATION: string = `${TENANCY_GROUP}/keep-snapshots`;
/** With `true`, a clone that has simulated nodes keeps the real ones too, and every object as it is. */
export const KEEP_NODES_ANNOTATION: string = `${TENANCY_GROUP}/keep-nodes`;
/** Replica ids, separated by commas, that moves and the deletion do not wait for. */
export const LOST_REPLICAS_ANNOTATION: string = `${TENANCY_GROUP}/lost-replicas`;
/** Labels of a kubeconfig Secret. Only the server sets the first; Cluster API reads the second. */
export const CLUSTER_UID_LABEL: string = `${TENANCY_GROUP}/cluster-uid`;
export const CLUSTER_NAME_LABEL = 'cluster.x-k8s.io/cluster-name';

/** A DNS label. */
export const CLUSTER_NAME: RegExp = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

/** The server creates these, and nobody can delete them. */
export const BUILT_IN_CLUSTERS: readonly string[] = ['default', 'system'];

export const isBuiltIn = (name: string): boolean => BUILT_IN_CLUSTERS.includes(name);

export const isReady = ({ status }: ClusterObject): boolean =>
  status?.conditions?.find(({ type }) => type === 'Ready')?.status === 'True';

/** The uid that the object had before any deletion and restore. */
export function firstUidOf({ metadata: { uid, annotations } }: ClusterObject): string | undefined {
  const original = annotations?.[ORIGINAL_UID_ANNOTATION];
  return original === undefined ? uid : tenantUidParts(original).objectUid;
}

export const isDeletionProtected = ({ metadata, spec }: ClusterObject): boolean =>
  spec.deletionProtection === true && metadata.deletionTimestamp === undefined;

export const protectionRemedy = ({ metadata }: ClusterObject): string =>
  `run "gunwale cluster update ${metadata.name} --no-deletion-protection" first`;

/** `ID`, or `SHARD/ID`. */
export const isReplicaId = (text: string): boolean => /^([a-z0-9-]{1,63}\/)?[1-9]\d{0,8}$/.test(text);

const lostEntries = ({ metadata }: ClusterObject): string[] =>
  metadata.annotations?.[LOST_REPLICAS_ANNOTATION]?.split(',').filter(isReplicaId) ?? [];

/** A bare id also stands for the replica of `--shards 2`. */
const entryOf = (shard: string, id: number): string =>
  shard === 'main' || shard === 'volatile' ? `${id}` : `${shard}/${id}`;

export function lostReplicas(cluster: ClusterObject, shard = 'main'): number[] {
  const entries = lostEntries(cluster);
  const ids = new Set(entries.map((entry) => Number(entry.split('/').at(-1))));
  return [...ids].filter((id) => entries.includes(entryOf(shard, id)));
}

/** The annotation with further replicas. */
export const withLostReplicas = (
  cluster: ClusterObject,
  shard: string,
  ids: readonly number[],
): Record<string, string> => ({
  [LOST_REPLICAS_ANNOTATION]: [...new Set([...lostEntries(cluster), ...ids.map((id) => entryOf(shard, id))])].join(),
});

export interface ClusterLimits {
  /** A quantity such as `1Gi`. */
  storage?: string;
  requestsPerSecond?: number;
  watches?: number;
  /** A quantity. */
  policySize?: string;
  controllerWritesPerHour?: number;
  simulatedNodes?: number;
  /** A quantity. */
  snapshotStorage?: string;
  snapshotsPerDay?: number;
  /** A quantity. */
  auditBytesPerHour?: string;
  ingressRequestsPerSecond?: number;
}

export interface ClusterSpec extends Partial<Placement> {
  /** The Kubernetes release. Absent: the one that the cluster has. */
  version?: Release;
  /** A duration such as `2h`, counted from creation. */
  ttl?: string;
  /** Refuses deletion, a TTL and a restore. A PUT that leaves it out keeps it. */
  deletionProtection?: boolean;
  /** The cluster to clone. Immutable. */
  from?: string;
  /** Stops the cluster's requests and controllers, and keeps its data. */
  suspended?: boolean;
  /** Resources that each have their own Raft group. Absent: those that the cluster has. */
  shards?: string[];
  /** Nodes that a host runs as containers. Above 0 it turns on the workload controllers. */
  nodes?: number;
  /** Top-level fields of the configuration. */
  settings?: Record<string, unknown>;
  limits?: ClusterLimits;
  /** Destinations in the operator's network that the cluster may call. */
  egress?: { allow?: string[] };
  /** Raising the version encrypts all Secrets with a new data key. */
  encryption?: { keyVersion: number };
  /** `interval` is a duration, `retain` a count. */
  snapshots?: { interval: string; retain?: number };
  /** A Secret in `system` in which the controller keeps a kubeconfig. */
  kubeconfigSecret?: { namespace: string; name?: string; format?: SecretFormat };
}

export interface ClusterCondition {
  type: string;
  status: 'True' | 'False';
  reason: string;
  message: string;
  lastTransitionTime: string;
  observedGeneration?: number;
}

export interface ClusterStatus {
  observedGeneration?: number;
  conditions?: ClusterCondition[];
  /** The Kubernetes release that the cluster serves. */
  version?: Release;
  url?: string;
  /** The settings in effect, own and inherited, without defaults and secrets. */
  settings?: Record<string, unknown>;
  /** Set in a copy of a live cluster. */
  protections?: Protection[];
  expiresAt?: string;
  /** As last reported by the cluster's leader. */
  sizeBytes?: number;
  /** `sizeBytes` as a rounded quantity. */
  size?: string;
  /** Where the replicas are now. */
  placement?: Placement;
  /** Version 0: not encrypted. */
  encryption?: { keyVersion: number; migrating: boolean };
  members?: number[];
  /** The `spec.nodes` that the controller has applied. */
  nodes?: number | undefined;
  nodeHost?: HostClaim | undefined;
  /** Besides `main`. */
  shards?: ShardSpec[];
  /** By name, as `sizeBytes`. */
  shardSizes?: Record<string, number>;
  /** The last time that a clone or a change of shards left out events, and why. */
  eventsLeftOut?: { time: string; reason: string } | undefined;
  lastSnapshot?: { name: string; time: string; revision: number };
  /** The default of `spec.limits.snapshotStorage` does not count scheduled snapshots from before this time. */
  snapshotsCountedSince?: string;
}

export interface ClusterObject {
  apiVersion: string;
  kind: 'Cluster';
  metadata: ObjectMeta & { name: string };
  spec: ClusterSpec;
  status?: ClusterStatus;
}

export const SECRET_FORMATS = ['kubeconfig', 'argocd'] as const;
export type SecretFormat = (typeof SECRET_FORMATS)[number];

export const secretFormatOf = ({ spec }: ClusterObject): SecretFormat => spec.kubeconfigSecret?.format ?? 'kubeconfig';

export interface SecretRef {
  namespace: string;
  name: string;
}

/** The default name is the one that Cluster API looks for. */
export function kubeconfigSecretOf({ metadata, spec: { kubeconfigSecret } }: ClusterObject): SecretRef | undefined {
  if (!kubeconfigSecret) return undefined;
  return { namespace: kubeconfigSecret.namespace, name: kubeconfigSecret.name ?? `${metadata.name}-kubeconfig` };
}

/** Undefined from a server that predates versions. */
export const versionOf = ({ spec, status }: ClusterObject): Release | undefined => status?.version ?? spec.version;
