/** From the Worker's bindings to the cluster that serves a request. */
import type { LoopConnection } from '../../durable-objects/control-loops/connection.ts';
import type { AuditTarget } from '../../durable-objects/telemetry/audit-queue.ts';
import { webhookBackend } from '../audit/webhook.ts';
import type { FanOut } from '../context/fan-out.ts';
import { outboundOf } from '../outbound/index.ts';
import { currentPolicy } from '../policy/bundle.ts';
import type { Bindings } from '../protocol/bindings.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { answerError } from '../request/error-response.ts';
import { writtenPath } from '../request/url.ts';
import type { Server } from '../server.ts';
import { CLUSTER_PATH } from '../tenants/management.ts';
import type { Cluster } from './cluster.ts';
import { configuredCluster } from './configured.ts';
import { storedCluster } from './stored.ts';

/** Bindings never change while an isolate lives. */
const clusters = new WeakMap<Bindings, Cluster>();
let fanOut: FanOut | undefined;

/** For the local entry point, before the first request. */
export function useFanOut(local: FanOut): void {
  fanOut = local;
}

/** Throws 503 if a binding is missing or invalid. */
function clusterOf(env: Bindings): Cluster {
  let cluster = clusters.get(env);
  if (cluster === undefined) {
    cluster = env.GUNWALE_CONFIG ? configuredCluster(env, env.GUNWALE_CONFIG, fanOut) : storedCluster(env);
    clusters.set(env, cluster);
  }
  return cluster;
}

export async function serve(request: ClientRequest, env: Bindings): Promise<Response> {
  try {
    const cluster = clusterOf(env);
    return await (writtenPath(request.url) === CLUSTER_PATH ? cluster.manage(request) : cluster.fetch(request));
  } catch (error) {
    return answerError(error, request, new URLSearchParams());
  }
}

/** The control loops' in-process access to the API. */
export function connectLoops(env: Bindings): LoopConnection {
  const cluster = clusterOf(env);
  let server: Server;
  return {
    refresh: async () => {
      server = await cluster.currentServer();
    },
    get config() {
      return server.config;
    },
    keyspace: cluster.keyspace(),
    api: (request) => server.loopback(request),
    customResources: async () => {
      const { resources } = await currentPolicy(cluster.tenant, cluster.keyspace());
      return [...resources.values()].flatMap((rows) => [...rows.values()]);
    },
    now: () => new Date(),
    outbound: outboundOf(env),
  };
}

/** The audit webhook of the current settings, for the Telemetry object's queue. */
export async function connectAuditWebhook(env: Bindings): Promise<AuditTarget> {
  const { auditWebhook } = (await clusterOf(env).passiveServer()).config;
  if (!auditWebhook) throw new Error('the cluster no longer has an audit webhook');
  return { maxSize: auditWebhook.maxSize, send: webhookBackend(auditWebhook, outboundOf(env)).send };
}
