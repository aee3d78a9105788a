import type { ShardMembers } from '../../keyspace/admin/members.ts';
import type { KeyspaceView } from '../../keyspace/shared/view.ts';
import type { TenantUid, UserInfo } from '../../machinery/api/identity.ts';
import type { DocumentCache } from '../aggregation/documents.ts';
import type { FilterDeps } from '../audit/filter.ts';
import type { Config } from '../config/index.ts';
import type { Plugin, RequestContext } from '../context/context.ts';
import type { FlowControl } from '../flowcontrol/index.ts';
import type { IngressProxy } from '../ingress/index.ts';
import type { Metrics } from '../metrics/metrics.ts';
import type { Reporters } from '../metrics/reporters.ts';
import type { MetricSources } from '../metrics/sources.ts';
import type { Tunnels } from '../nodes/tunnel.ts';
import type { RequestPolicy } from '../policy/guard.ts';
import type { VersionFence } from '../tenants/settings.ts';
import type { Deployment } from '../tenants/tenant.ts';

type Serve = (ctx: RequestContext) => Promise<Response>;

/** What `src/management` adds to the pipeline. It builds on the pipeline, so the pipeline cannot import it. */
export interface Management {
  /** The admission plugin that holds while a cluster changes its version. */
  versionFence(config: Config, fence: VersionFence): Plugin;
  /** Wraps `serve`, the ordinary handler of a resource request to `system`. */
  serveSystem(ctx: RequestContext, deployment: Deployment, serve: Serve): Promise<Response>;
  agent(): Promise<
    Record<`serve${'Nodes' | 'Join' | 'Credential' | 'Settings' | 'Tunnel' | 'AgentStream'}`, PathHandler>
  >;
  host(): Promise<Record<`serveHost${'' | 'Sync' | 'Changes' | 'Token'}`, PathHandler>>;
  signIn(): Promise<Record<`serve${'Link' | 'SignIn' | 'SignOut'}`, PathHandler>>;
}

/** What the pipeline is made of; functions and values, so that tests give their own. */
export interface AppDeps extends FilterDeps, Reporters {
  /** Revision of the stored settings that `config` was read from; 0 if none are stored, absent if none can be. */
  settingsRevision?: number;
  keyspace: (tenant: TenantUid) => KeyspaceView;
  /** The replicas of a tenant's shard, for its operator; absent where there are none. */
  members?: (tenant: TenantUid, shard: string) => ShardMembers | undefined;
  management: Management;
  metrics: Metrics;
  sources?: MetricSources;
  flowControl: FlowControl;
  /** Discovery and OpenAPI of aggregated API servers, as they were answered last; absent: they are left out. */
  documents?: DocumentCache;
  /** Absent where no agent can connect. */
  tunnels?: Tunnels;
  /** The one that serves visitors, so that probes share their limits. Absent where no agent can connect. */
  edge?: () => Promise<Pick<IngressProxy, 'probe' | 'probeRoute'>>;
  /** In `system` only. */
  deployment?: Deployment;
  /** Sees the errors of all requests. */
  onError?: (error: unknown) => void;
  /** Set by `createLoopbackApp` only. */
  loopback?: UserInfo;
}

/** Serves a non-resource route. Undefined if what the route's variables name does not exist. */
export type PathHandler = (ctx: RequestContext, policy: RequestPolicy, deps: AppDeps) => Promise<Response | undefined>;
