/** The entry point of a cluster's own isolate. It holds one tenant's runtime, and no directory or root key. */
import '../../util/freeze-prototypes.ts';
import { env, WorkerEntrypoint, waitUntil } from 'cloudflare:workers';
import { format } from 'node:util';
import { isGzipStream } from '../../apiserver/request/compression.ts';
import { answerError } from '../../apiserver/request/error-response.ts';
import { ReplayableRequest } from '../../apiserver/request/replayable.ts';
import type { DeploymentConfig } from '../../apiserver/tenants/tenant-config.ts';
import { keyspaceClient } from '../../keyspace/connect.ts';
import { StatusError } from '../../machinery/status/status.ts';
import { traitsOf } from '../../protocol/cluster-traits.ts';
import { creationRecord } from '../../protocol/groups/creation.ts';
import { type ShutdownMessage, shutdown } from '../../util/shutdown.ts';
import { watchQuota } from '../../util/watch-quota.ts';
import { type Call, isServerAccess } from '../call.ts';
import { ingressDomainOf, settingsSourceOf } from '../environment.ts';
import { RunningCluster } from '../running.ts';
import { type RuntimeDeps, TenantRuntime } from '../runtime.ts';
import { serveCall } from '../serve-call.ts';
import { bindingsOf } from './bindings.ts';
import {
  type CallProps,
  type Grant,
  GZIP_HEADER,
  type IsolateBindings,
  type IsolateCalls,
  SIGNALS_HEADER,
  type Signal,
} from './protocol.ts';

const own = env as unknown as IsolateBindings;
const bindings = bindingsOf(own);
const platform: RuntimeDeps['platform'] = {
  env: bindings,
  keep: waitUntil,
  connect: (tenant) => keyspaceClient(bindings, tenant, waitUntil),
};
const environment: DeploymentConfig = {
  source: settingsSourceOf(undefined),
  rootKey: undefined,
  ingressDomain: ingressDomainOf(bindings),
};
const creations = creationRecord(bindings);
let runtime: TenantRuntime | undefined;
let granted: Grant | undefined;

if (own.SINGLE_PROCESS) {
  watchQuota.disable();
  shutdown.enabled = true;
}

const print = console.log.bind(console);
const running = own.MARKER === undefined ? undefined : new RunningCluster((name) => print(own.MARKER + name), false);

for (const level of ['log', 'warn', 'error'] as const)
  console[level] = (...args: unknown[]): void => {
    const text = args.length === 1 ? format('%s', args[0]) : format(...args);
    waitUntil(own.GATEWAY.log(level, text).catch(() => undefined));
  };

function runtimeOf({ ref, grant }: CallProps): TenantRuntime {
  // A created cluster gets requests only once it has its keys, which it stores in its group.
  runtime ??= new TenantRuntime(ref, {
    platform,
    environment,
    existed: async (shard) => traitsOf(ref.uid).inDirectory || creations.has(ref.uid, shard),
  });
  runtime.relocate(ref);
  if (granted?.digest === grant.digest) return runtime;
  if (granted?.settings !== grant.settings) environment.source = settingsSourceOf(grant.settings);
  environment.delegated = grant.secrets;
  granted = grant;
  // The cached settings record may be wrapped by a key that has been removed since.
  runtime.release();
  runtime.resetServer();
  return runtime;
}

function callOf(request: Request, { ref, access, url, cf, method }: CallProps): Call {
  running?.note(ref.name);
  if (isServerAccess(access)) return { access, request: new Request(url, request) };
  const { headers, signal } = request;
  const original = {
    method,
    url,
    headers,
    signal,
    cf,
    get body() {
      return request.body;
    },
    arrayBuffer: () => request.arrayBuffer(),
  };
  return { access, request: new ReplayableRequest(running?.begin(ref.name, original) ?? original) };
}

export default class ClusterIsolate extends WorkerEntrypoint<IsolateBindings, CallProps> implements IsolateCalls {
  override async fetch(request: Request): Promise<Response> {
    const tenant = runtimeOf(this.ctx.props);
    const call = callOf(request, this.ctx.props);
    const { doubts } = tenant;
    const signals: Signal[] = [];
    const response = await serveCall(tenant, call).catch((error: unknown) => {
      if (error instanceof StatusError && isServerAccess(call.access)) signals.push('thrown');
      return signals.length > 0
        ? Response.json((error as StatusError).status, { status: 500 })
        : answerError(error, call.request, new URLSearchParams());
    });
    // A proxied backend may have sent this header.
    if (call.access !== 'ingress' && response.headers.has(GZIP_HEADER)) response.headers.delete(GZIP_HEADER);
    if (isGzipStream(response) && call.access !== 'ingress') {
      response.headers.delete('content-encoding');
      response.headers.set(GZIP_HEADER, '1');
    }
    if (response.status < 400) return response;
    if (tenant.deleted) signals.push('deleted');
    if (tenant.doubts !== doubts) signals.push('stale-route');
    // Also when there is none: a proxied backend may have sent this header.
    response.headers.set(SIGNALS_HEADER, signals.join());
    return response;
  }

  async reportMetrics(): Promise<void> {
    await runtime?.instruments?.reporter?.reportGrowth();
  }

  shutDown(message: ShutdownMessage): Promise<void> {
    return shutdown.handle(message);
  }
}
