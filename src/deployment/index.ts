/** From the Worker's bindings to the cluster that serves a request. */

import { exports, waitUntil } from 'cloudflare:workers';
import type { AuditTarget } from '../../durable-objects/telemetry/audit-queue.ts';
import type { ClientRequest } from '../apiserver/request/client-request.ts';
import type { Deployment } from '../apiserver/tenants/tenant.ts';
import type { LoopConnection } from '../controllers/runtime/connection.ts';
import { keyspaceClient } from '../keyspace/connect.ts';
import type { TenantUid } from '../machinery/api/identity.ts';
import { serviceUnavailable } from '../machinery/status/status.ts';
import type { Bindings } from '../protocol/bindings.ts';
import { generationOfName, tenantOfName } from '../protocol/services/loops-object.ts';
import { type ShutdownMessage, shutdown } from '../util/shutdown.ts';
import { IsolateDeployment } from './deployment.ts';
import { type Isolates, settingsSourceOf } from './environment.ts';
import type { ClusterId } from './isolates/gate.ts';
import { ClusterIsolates } from './isolates/loader.ts';
import type { GatewayCalls } from './isolates/protocol.ts';
import { clusterScript } from './isolates/script.ts';
import { auditTarget, loopConnection } from './objects.ts';
import { purge } from './purge.ts';
import { errorResponse, Router } from './router.ts';

/** Bindings never change while an isolate lives, except by {@link replaceRootKey} and {@link replaceConfig}. */
const routers = new WeakMap<Bindings, Router>();

function isolatesOf(env: Bindings): Isolates | undefined {
  const [loader, script] = [env.CLUSTER_LOADER, clusterScript.text];
  if (loader === undefined) return undefined;
  if (script === undefined)
    throw serviceUnavailable(
      'CLUSTER_LOADER is bound, but this bundle cannot use it: run "gunwale deploy --isolate-clusters".',
    );
  const { ClusterGateway } = exports as unknown as { ClusterGateway(options: { props: ClusterId }): GatewayCalls };
  return new ClusterIsolates({
    env,
    loader,
    script,
    gateway: ({ name, uid }) => ClusterGateway({ props: { name, uid } }),
  });
}

/** Throws 503 if a binding is missing or invalid. */
function routerOf(env: Bindings): Router {
  let router = routers.get(env);
  if (router === undefined) {
    const deployment = new IsolateDeployment({
      env,
      keep: waitUntil,
      connect: (tenant) => keyspaceClient(env, tenant, waitUntil),
      purge: (ref, lost) => purge(env, ref, lost),
      isolates: isolatesOf(env),
    });
    router = new Router(deployment);
    routers.set(env, router);
  }
  return router;
}

/** For the local entry point, which has no second process to take over during a change of bindings. */
export function replaceRootKey(env: Bindings, ring: string): void {
  env.GUNWALE_ROOT_KEY = ring;
  const { environment, defaultRuntime, systemRuntime } = routerOf(env).deployment;
  environment.rootKey = ring;
  // Their servers hold the operator tokens.
  for (const runtime of [defaultRuntime, systemRuntime]) runtime.resetServer();
}

/** For the local entry point, after a file was reloaded. Each runtime builds a new server at its next request. */
export function replaceConfig(env: Bindings, text: string): void {
  routerOf(env).deployment.environment.source = settingsSourceOf(text);
  env.GUNWALE_CONFIG = text;
}

/** For the local entry point. */
export async function shutDown(env: Bindings, message: ShutdownMessage): Promise<void> {
  await Promise.all([shutdown.handle(message), routerOf(env).deployment.isolates?.shutDown(message)]);
}

export async function serve(request: ClientRequest, env: Bindings): Promise<Response> {
  try {
    return await routerOf(env).route(request);
  } catch (error) {
    return errorResponse(error, request);
  }
}

const tenantOfObject = ({ name }: DurableObjectId): TenantUid => tenantOfName(name!) as TenantUid;

/** The control loops' in-process access to the API. */
export function connectLoops(env: Bindings, id: DurableObjectId): LoopConnection {
  return loopConnection(routerOf(env).deployment, tenantOfObject(id), generationOfName(id.name!));
}

/** For the Cluster controller, where it runs in a cluster's own object. */
export const deploymentOf = (env: Bindings): Deployment => routerOf(env).deployment;

/** For the gateway of a cluster's isolate. */
export const isIsolateStopped = (env: Bindings, cluster: ClusterId): Promise<boolean> =>
  routerOf(env).deployment.isIsolateStopped(cluster);

/** For the Telemetry object's queue. */
export function connectAuditWebhook(env: Bindings, id: DurableObjectId): Promise<AuditTarget> {
  return auditTarget(routerOf(env).deployment, tenantOfObject(id));
}
