/**
 * The routes that the router serves itself, outside any cluster's request pipeline. There is no default key or
 * first-visitor setup: without the operator token, nobody can claim a new deployment.
 */

import type { ClientRequest } from '../apiserver/request/client-request.ts';
import { CLUSTER_PATH, VERSION_PATH } from '../apiserver/tenants/management.ts';
import { ROLLBACK_PATH } from '../apiserver/tenants/rollback.ts';
import { CODE_VERSION_PATH } from '../protocol/code-version.ts';
import { EDGE_PROBE_PATH } from '../protocol/edge.ts';
import type { IsolateDeployment } from './deployment.ts';
import type { TenantRuntime } from './runtime.ts';

/** `parameter` is what the route's pattern has captured. */
type OperatorHandler = (
  request: ClientRequest,
  deployment: IsolateDeployment,
  runtime: TenantRuntime,
  parameter: string,
) => Promise<Response>;

type Load = () => Promise<OperatorHandler>;

export interface OperatorRoute {
  methods: readonly string[];
  /** A name stands for a route of the whole deployment. */
  handler: 'cluster' | 'version' | 'codeVersion' | Load;
  parameter: string;
}

const recovery: Load = async () => (await import('./recovery.ts')).serveRecovery;
const snapshot: Load = async () => (await import('./replica-snapshot.ts')).serveReplicaSnapshot;
const backup: Load = async () => (await import('./backup.ts')).serveBackup;
const edgeProbe: Load = async () => (await import('./edge-probe.ts')).serveEdgeProbe;
const rollback: Load = async () => (await import('./rollback.ts')).serveRollback;

/** Patterns are for emergencies: they reach any cluster without a quorum in it or in `system`. */
const ROUTES: [path: string | RegExp, methods: string[], handler: OperatorRoute['handler']][] = [
  [CLUSTER_PATH, ['GET', 'PUT'], 'cluster'],
  [VERSION_PATH, ['GET', 'PUT'], 'version'],
  [CODE_VERSION_PATH, ['GET'], 'codeVersion'],
  [ROLLBACK_PATH, ['GET'], rollback],
  [EDGE_PROBE_PATH, ['GET'], edgeProbe],
  [/^\/gunwale\/shards\/([a-z0-9-]+)\/recovery$/, ['GET', 'POST'], recovery],
  [/^\/gunwale\/replicas\/(\d{1,9})\/snapshot$/, ['GET'], snapshot],
  [/^\/gunwale\/backup\/(info|names|section)$/, ['GET'], backup],
  [/^\/gunwale\/backup\/(recreate|check|begin|part|finish)$/, ['POST'], backup],
];

/** `path` is without `/clusters/NAME`. `cluster` is the one that the URL names, if any. */
export function operatorRouteOf(path: string, cluster: string | undefined): OperatorRoute | undefined {
  for (const [pattern, methods, handler] of ROUTES) {
    if (pattern === path && cluster === undefined) return { methods, handler, parameter: '' };
    const parameter = typeof pattern === 'string' ? undefined : pattern.exec(path)?.[1];
    if (parameter !== undefined) return { methods, handler, parameter };
  }
  return undefined;
}
