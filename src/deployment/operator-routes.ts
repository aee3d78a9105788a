/** Routes for emergencies. They take the operator token, and reach a cluster without a quorum in it or in `system`. */
import type { ClientRequest } from '../apiserver/request/client-request.ts';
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

const OWN_PATH = /^(?:\/clusters\/[^/]+)?\/gunwale(\/.*)$/;

/** By path below `[/clusters/NAME]/gunwale`. */
const ROUTES: [path: RegExp, load: Load][] = [
  [/^\/shards\/([a-z0-9-]+)\/recovery$/, async () => (await import('./recovery.ts')).serveRecovery],
  [/^\/replicas\/(\d{1,9})\/snapshot$/, async () => (await import('./replica-snapshot.ts')).serveReplicaSnapshot],
  [/^\/backup\/(info|names|section|begin|part|finish)$/, async () => (await import('./backup.ts')).serveBackup],
];

export interface OperatorRoute {
  load: Load;
  parameter: string;
}

export function operatorRouteOf(path: string): OperatorRoute | undefined {
  const below = OWN_PATH.exec(path)?.[1];
  if (below === undefined) return undefined;
  for (const [pattern, load] of ROUTES) {
    const match = pattern.exec(below);
    if (match !== null) return { load, parameter: match[1] ?? '' };
  }
  return undefined;
}
