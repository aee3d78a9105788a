/** The two ways a feature joins the management API: as a subresource of `Cluster`, and as a step of its controller. */

import type { Config } from '../apiserver/config/index.ts';
import type { ClientRequest } from '../apiserver/request/client-request.ts';
import type { ClusterCondition, ClusterObject, ClusterStatus } from '../apiserver/tenants/cluster-resource.ts';
import type { Deployment, Tenant } from '../apiserver/tenants/tenant.ts';
import type { UserInfo } from '../machinery/api/identity.ts';
import type { Deadline } from '../protocol/storage/keyspace.ts';
import type { Run } from './run.ts';

export interface ManagedCluster {
  deployment: Deployment;
  cluster: ClusterObject;
  tenant: Tenant;
}

/** A run of the controller. The writes of `tenant` are conditional on its number. */
export interface ClusterRun extends ManagedCluster {
  run: Run;
  /** This run has created the tenant, with the settings and placement of this spec. */
  isNew?: boolean;
}

/** An authorized request. Get its body with `readBody`. */
export interface SubresourceRequest extends ManagedCluster {
  request: ClientRequest;
  url: URL;
  user: UserInfo;
  systemConfig: Config;
  /** `tenant` has it already. Give it to any other with `beginningBy`. */
  deadline?: Deadline | undefined;
  /** Whether the user has the verb `escalate` on the cluster. */
  mayEscalate(): Promise<boolean>;
  /** Whether the user may take any identity in the cluster. */
  mayIssueCredentials(): Promise<boolean>;
}

/** Handlers by HTTP method. They throw status errors. */
export type Subresource = Partial<
  Record<'GET' | 'POST' | 'PUT' | 'DELETE', (request: SubresourceRequest) => Promise<Response>>
>;

export interface StepResult {
  /** Merged into the object's status. */
  status?: Partial<ClusterStatus>;
  conditions?: Pick<ClusterCondition, 'type' | 'status' | 'reason' | 'message'>[];
  /** What is still in progress. The controller runs the step again soon. */
  pending?: string;
  /** The step waits for another operation, whose end causes the next run. */
  isBlocked?: true;
  /** A failure, reported and retried like a thrown error, from a step that also has conditions to set. */
  error?: string;
  /** When the step is next due, in ms since the epoch. */
  dueAt?: number;
}

export interface RunResult {
  /** When the next run is due, in ms since the epoch. Infinity if only a change needs one. */
  dueAt: number;
  /** Asks for a retry with backoff, no later than `dueAt`. */
  failed?: boolean;
}

/** A failure of provisioning that a retry cannot cure. The controller reports it, and waits for a change of the Cluster. */
export class PermanentError extends Error {}

/** Idempotent, and bounded to a few seconds. The controller reports an error in a condition and retries with backoff. */
export type ReconcileStep = (managed: ClusterRun) => Promise<StepResult>;
