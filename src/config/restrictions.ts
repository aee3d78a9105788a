/** What the operator imposes on a cluster. None of it is in the configuration schema, so no setting can change it. */
import type { EgressPolicy } from '../outbound/destinations.ts';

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
}

export interface Restrictions {
  limits?: Limits;
  /** Absent: every destination is allowed. */
  egress?: EgressPolicy;
  /** Set from the cluster's first join token on. */
  agents?: {
    /** PEM certificates of the CAs that sign agents' serving certificates. */
    authorities: string[];
    /** Whether the `kubernetes` Service leads to the agent of each pod's node. */
    serveEndpoint: boolean;
  };
}
