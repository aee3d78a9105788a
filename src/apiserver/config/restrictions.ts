/** What the operator imposes on a cluster. None of it is in the configuration schema, so no setting can change it. */
import type { EgressPolicy } from '../outbound/destinations.ts';
import type { Protection } from './protections.ts';

/** `Infinity` where there is no limit. */
export interface Limits {
  /** Bytes in each replica's database. */
  storage: number;
  /** Per Worker isolate. */
  requestsPerSecond: number;
  /** Per Worker isolate. */
  watches: number;
  /** Estimated bytes of compiled policy. */
  policySize: number;
  /** Writes of the built-in controllers. */
  controllerWritesPerHour: number;
  simulatedNodes: number;
  /** Bytes of scheduled snapshots in the bucket. */
  snapshotStorage: number;
  snapshotsPerDay: number;
  /** Per Worker isolate, for the operator's log and again for the webhook's durable queue. */
  auditBytesPerHour: number;
  /** Per Worker isolate. */
  ingressRequestsPerSecond: number;
}

export interface Restrictions {
  limits?: Limits;
  /** In `system`: requests and watches are counted for each user, and not for `system:masters`. */
  limitsPerUser?: boolean;
  /** Clusters of one owner together get a share of an isolate. */
  owner?: string | undefined;
  /** Set in a copy of a live cluster: see `StoredSettings`. */
  protections?: Protection[];
  /** The deployment's, as `DOMAIN[:PORT]`. */
  ingressDomain?: string;
  /** Absent: every destination is allowed. */
  egress?: EgressPolicy;
  /** The Cluster's `spec.nodes`. */
  containerNodes?: number;
  /** Set from the cluster's first join token on. */
  agents?: {
    /** PEM certificates of the CAs that sign agents' serving certificates. */
    authorities: string[];
    /** Whether the `kubernetes` Service leads to the agent of each pod's node. */
    serveEndpoint: boolean;
  };
}
