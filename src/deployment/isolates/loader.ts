/** In the shared Worker: runs each cluster's API server as a Dynamic Worker. */

import { digest } from '../../apiserver/authn/static-token.ts';
import { gzipInit } from '../../apiserver/request/compression.ts';
import { peekRequestInfo } from '../../apiserver/request/info.ts';
import { LARGE_BYTES } from '../../apiserver/request/memory.ts';
import { IsolateLimitError, isolateError } from '../../apiserver/tenants/isolate-errors.ts';
import { type Status, StatusError } from '../../machinery/status/status.ts';
import type { Bindings } from '../../protocol/bindings.ts';
import { traitsOf } from '../../protocol/cluster-traits.ts';
import { codeVersionOf } from '../../protocol/code-version.ts';
import { COMPATIBILITY_DATE, COMPATIBILITY_FLAGS } from '../../protocol/compatibility.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import type { LauncherBindings } from '../../protocol/services/launcher.ts';
import { type ShutdownMessage, shutdown } from '../../util/shutdown.ts';
import { type Call, isServerAccess } from '../call.ts';
import type { Environment, Isolates, RoutedTenant } from '../environment.ts';
import { cpuLimitOf } from './cpu-limit.ts';
import type { ClusterId } from './gate.ts';
import { grantOf, replaceOperatorToken } from './grant.ts';
import {
  type CallProps,
  type GatewayCalls,
  type Grant,
  GZIP_HEADER,
  type IsolateBindings,
  type IsolateCalls,
  NAMESPACES,
  SERVICES,
  type SharedVariables,
  SIGNALS_HEADER,
  type Signal,
} from './protocol.ts';
import { Replacements } from './replacements.ts';
import { restrictClientHeaders, restrictManagementHeaders } from './response-headers.ts';
import { type IsStopped, stoppableBody } from './streams.ts';

export interface IsolateHost {
  env: Bindings;
  loader: WorkerLoader;
  script: string;
  gateway(cluster: ClusterId): GatewayCalls;
}

type Entrypoint = Fetcher & IsolateCalls;

export class ClusterIsolates implements Isolates {
  readonly #host: IsolateHost;
  readonly #grants = new WeakMap<RoutedTenant, Pick<Environment, 'rootKey' | 'source'> & { grant: Grant }>();
  /** Under `gunwale start` only, which tells each isolate about a shutdown. */
  readonly #started = new Map<string, ClusterId>();
  readonly #replacements = new Replacements();
  #version: string | undefined;

  constructor(host: IsolateHost) {
    this.#host = host;
  }

  /** Has the effects of `serveCall` on the runtime, which holds no server here. */
  async serve(
    runtime: RoutedTenant,
    environment: Environment,
    call: Call,
    isStopped: IsStopped,
    owner?: string,
  ): Promise<Response> {
    const { access, request } = call;
    const { ref } = runtime;
    const grant = await this.#grantOf(runtime, environment);
    const headers = new Headers([...request.headers]);
    if (environment.rootKey !== undefined) await replaceOperatorToken(headers, environment.rootKey, grant);
    const props: CallProps = { ref, grant, access, url: request.url, cf: request.cf, method: request.method };
    // An application's paths are not the API's, and its streams have no end.
    const info = access === 'ingress' ? undefined : peekRequestInfo(request);
    const cpuMs = access === 'ingress' ? undefined : cpuLimitOf(request.method, info);
    const stop = new AbortController();
    const signal = AbortSignal.any([request.signal, stop.signal]);
    const sent = await bodyOf(call);
    // `fetch` refuses a GET with a body, which an application may take.
    const init = {
      method: access === 'ingress' && sent !== null ? 'POST' : request.method,
      headers,
      body: sent,
      signal,
    };
    const number = this.#replacements.numberOf(ref.uid);
    const isolate = await this.#entrypoint(ref, { props, ...(cpuMs && { limits: { cpuMs } }) });
    const response = await isolate
      .fetch('https://cluster/', { ...init, redirect: 'manual' })
      .catch((error: unknown) => {
        const failure = isolateError(ref.name, error);
        if (request.signal.aborted) throw failure;
        logPlatformError(`the isolate of cluster ${ref.name}`, error);
        this.#replacements.record(ref.uid, number, !(failure instanceof IsolateLimitError));
        throw failure;
      });
    this.#replacements.record(ref.uid, number, false);
    if (response.status >= 400) await applySignals(runtime, call, response);
    // A controller may leave the body unread, which would keep the invocation open.
    const body =
      access === 'controller'
        ? response.body && (await response.arrayBuffer())
        : stoppableBody(response, { tenant: ref.uid, owner, request, info, call: stop, signal, isStopped });
    const isGzip = access !== 'ingress' && response.headers.has(GZIP_HEADER);
    const passed = new Response(body, isGzip ? gzipInit(response.headers, response.status) : response);
    for (const name of [SIGNALS_HEADER, GZIP_HEADER]) passed.headers.delete(name);
    if (access === 'management') restrictManagementHeaders(passed.headers);
    else if (access !== 'controller' && access !== 'ingress') restrictClientHeaders(passed.headers, request, ref.name);
    return passed;
  }

  async reportMetrics(cluster: ClusterId): Promise<void> {
    await (await this.#entrypoint(cluster)).reportMetrics();
  }

  async shutDown(message: ShutdownMessage): Promise<void> {
    await Promise.all(
      [...this.#started.values()].map(async (each) => (await this.#entrypoint(each)).shutDown(message)),
    );
  }

  async #grantOf(runtime: RoutedTenant, { rootKey, source }: Environment): Promise<Grant> {
    const cached = this.#grants.get(runtime);
    if (cached !== undefined && cached.rootKey === rootKey && cached.source === source) return cached.grant;
    const grant = await grantOf(runtime.ref.uid, rootKey, source);
    this.#grants.set(runtime, { rootKey, source, grant });
    return grant;
  }

  /** Each id is billed once a day, so it changes only with what `#codeOf` returns, the gateway's upload, or a failure. */
  async #entrypoint(cluster: ClusterId, options?: WorkerStubEntrypointOptions): Promise<Entrypoint> {
    const { env, loader, script } = this.#host;
    this.#version ??= await digest(
      JSON.stringify([
        await digest(script),
        variablesOf(env),
        targetsOf(env),
        env.EGRESS_URL,
        env.EGRESS_KEY,
        codeVersionOf(env),
      ]),
    );
    if (shutdown.enabled) this.#started.set(cluster.uid, cluster);
    const id = `${cluster.uid}@${this.#version.slice(0, 16)}.${this.#replacements.numberOf(cluster.uid)}`;
    const worker = loader.get(id, () => this.#codeOf(cluster));
    return worker.getEntrypoint(undefined, options) as unknown as Entrypoint;
  }

  #codeOf(cluster: ClusterId): WorkerLoaderWorkerCode {
    const { env, script, gateway } = this.#host;
    const bindings: IsolateBindings = {
      GATEWAY: gateway(cluster),
      TARGETS: targetsOf(env).filter((binding) => binding !== 'PROCESS_STATS' || traitsOf(cluster.uid).trusted),
      VARIABLES: variablesOf(env),
      SINGLE_PROCESS: shutdown.enabled,
      MARKER: (env as LauncherBindings).GUNWALE_MARKER,
    };
    return {
      compatibilityDate: COMPATIBILITY_DATE,
      compatibilityFlags: COMPATIBILITY_FLAGS,
      mainModule: 'cluster.js',
      modules: { 'cluster.js': script },
      env: bindings,
      // Without an egress service, webhooks are called with `fetch`.
      ...(bindings.TARGETS.includes('EGRESS') && { globalOutbound: null }),
    };
  }
}

function variablesOf(env: Bindings & SharedVariables): SharedVariables {
  const { GUNWALE_PLACEMENT, GUNWALE_REPLICA_SLOTS, GUNWALE_LOCAL_FETCH, GUNWALE_INGRESS_DOMAIN } = env;
  return { GUNWALE_PLACEMENT, GUNWALE_REPLICA_SLOTS, GUNWALE_LOCAL_FETCH, GUNWALE_INGRESS_DOMAIN };
}

/** The gateway also reaches replicas in other processes, and an egress service by its URL. */
const targetsOf = (env: Bindings): IsolateBindings['TARGETS'] =>
  [...NAMESPACES, ...SERVICES].filter(
    (binding) =>
      binding === 'REPLICA' || (binding === 'EGRESS' ? (env.EGRESS ?? env.EGRESS_URL) : env[binding]) !== undefined,
  );

/** A small body is read here, as the API would, so that the router can send it again. */
async function bodyOf({ access, request }: Call): Promise<BodyInit | null> {
  if (access === 'ingress') return request.body;
  if (request.method === 'GET' || request.method === 'HEAD') return null;
  const declared = Number(request.headers.get('content-length') ?? Number.NaN);
  return isServerAccess(access) || declared <= LARGE_BYTES ? request.arrayBuffer() : request.body;
}

async function applySignals(runtime: RoutedTenant, { access }: Call, response: Response): Promise<void> {
  const signals = (response.headers.get(SIGNALS_HEADER) ?? '').split(',') as Signal[];
  runtime.deleted ||= signals.includes('deleted');
  if (signals.includes('stale-route')) runtime.doubts++;
  if (signals.includes('thrown') && isServerAccess(access)) throw new StatusError(await response.json<Status>());
}
