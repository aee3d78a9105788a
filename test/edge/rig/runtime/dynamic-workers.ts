/** The Worker Loader binding, and the entry point that its isolates call. https://developers.cloudflare.com/dynamic-workers/ */
import { WorkerEntrypoint } from 'cloudflare:workers';
import { TARGET_HEADER } from '../../../../src/deployment/isolates/protocol.ts';
import { tick } from './clock.ts';
import { subrequest } from './io-context.ts';
import { bindings, type Caller, exportFor, isolate, limitsOf, record } from './isolate.ts';

/** The source of `isolate-clock.ts`. */
declare const CLOCK_MODULE: string;

type Methods = Record<string, (...args: unknown[]) => Promise<unknown>>;

/** Who last called each tenant's isolate from here. The gateway's calls continue that chain. */
const callers = new Map<string, Caller>();

/** The gateway's, by caller. As in workerd, its calls share one object. */
const environments = new Map<string, object>();

/** workerd's inspector needs names that are unique in the process. */
let host: string | undefined;

function withFrozenClock(code: WorkerLoaderWorkerCode): WorkerLoaderWorkerCode {
  const entry = `import { ticking } from './clock.js'; import main from './${code.mainModule}'; export default ticking(main);`;
  return { ...code, mainModule: 'rig.js', modules: { ...code.modules, 'clock.js': CLOCK_MODULE, 'rig.js': entry } };
}

export function loaderOf(caller: Caller): object {
  const loader = bindings.LOADER as WorkerLoader;
  const get = (id: string, getCode: () => WorkerLoaderWorkerCode): object => {
    host ??= crypto.randomUUID();
    const worker = loader.get(`${host}/${id}`, async () => withFrozenClock(await getCode()));
    const uid = id.split('@')[0]!;
    const withLimits = ({ limits, props }: WorkerStubEntrypointOptions = {}): WorkerStubEntrypointOptions => {
      const own = limitsOf(caller);
      const { cpuMs = own.cpuMs, subRequests: subrequests = own.subrequests } = limits ?? {};
      return {
        limits,
        props: { ...props, edgeRig: { name: `isolate:${uid}`, limits: { ...own, cpuMs, subrequests } } },
      };
    };
    const getEntrypoint = (name?: string, options?: WorkerStubEntrypointOptions): object =>
      new Proxy(worker.getEntrypoint(name, withLimits(options)) as unknown as Methods, {
        get(entrypoint, method) {
          if (typeof method !== 'string' || method === 'then') return undefined;
          return async (...args: unknown[]) => {
            const [from, depth, cpuMs] = [caller.name, caller.depth + 1, options?.limits?.cpuMs];
            callers.set(uid, { ...caller, isObject: false, depth: depth + 1 });
            isolate.usage.workerRequests++;
            record({ kind: 'isolate', from, to: `isolate:${uid}`, operation: method, bytes: 0, depth, cpuMs });
            try {
              return await subrequest(async () => entrypoint[method]!(...args), { connects: false });
            } finally {
              tick();
            }
          };
        },
      });
    return { getEntrypoint };
  };
  return { get };
}

/** The bundle's class of this name, with the rig's bindings. */
export const gatewayClass = (environmentOf: (caller: Caller) => object) =>
  class extends WorkerEntrypoint<unknown, { uid: string }> {
    #inner(): Methods {
      tick();
      const caller = callers.get(this.ctx.props.uid)!;
      const Gateway = exportFor(caller, 'ClusterGateway') as new (ctx: object, env: object) => Methods;
      const key = JSON.stringify(caller);
      if (!environments.has(key)) environments.set(key, environmentOf(caller));
      return new Gateway(this.ctx, environments.get(key)!);
    }

    override async fetch(request: Request): Promise<Response> {
      const response = (await this.#inner().fetch!(request)) as Response;
      const isReplica = request.headers.get(TARGET_HEADER)?.includes('"REPLICA"');
      return response.webSocket && (isReplica || request.url === 'http://tunnel/connect')
        ? relay(response.webSocket, response.headers)
        : response;
    }

    callReplica(...args: unknown[]): Promise<unknown> {
      return this.#inner().callReplica!(...args);
    }

    log(...args: unknown[]): Promise<unknown> {
      return this.#inner().log!(...args);
    }
  };

/** The rig's rules are in the socket's methods, so a socket that is passed through would escape them. */
function relay(upstream: WebSocket, headers: Headers): Response {
  const { 0: client, 1: server } = new WebSocketPair();
  for (const [from, to] of [
    [upstream, server],
    [server, upstream],
  ] as const) {
    from.binaryType = 'arraybuffer';
    from.addEventListener('message', ({ data }) => to.readyState === WebSocket.OPEN && to.send(data));
    from.addEventListener('close', ({ code, reason }) =>
      to.close(code === 1005 || code === 1006 ? 1011 : code, reason),
    );
    from.addEventListener('error', () => to.close(1011));
    from.accept();
  }
  return new Response(null, { status: 101, webSocket: client, headers });
}
