/** Runs a deployment in Miniflare: each isolate is a Worker of its own that loads the wrapper and the bundles. */
import { on, once } from 'node:events';
import { join } from 'node:path';
import { build } from 'esbuild';
import { convertV4MiniflareOptions, Miniflare, type Request, Response, type V4WorkerOptions } from 'miniflare';
import { WebSocket } from 'ws';
import type { Bundle, BundleModule } from '../bundle.ts';
import {
  type Commands,
  LIMITS,
  type LiveSettings,
  type Party,
  type PlatformCalls,
  type VersionSettings,
} from '../model.ts';
import { OBJECT_ISOLATES } from './directory.ts';
import { TAIL_WORKER, type TailEvent } from './workers-logs.ts';

interface Version extends Bundle {
  /** Default: the version's name. */
  id?: string | undefined;
  /** Replaces those of the deployment. */
  bindings?: Record<string, string> | undefined;
}

export interface Deployment {
  /** Compatibility settings, assets, logs and `vars` are those of the first version. */
  versions: Record<string, Version>;
  /** Variables and secrets. */
  bindings: Record<string, string>;
  /** Unix socket behind the EGRESS binding, which stands for a Workers VPC service. */
  egress?: string | undefined;
  /** Binds an R2 bucket as SNAPSHOTS. */
  bucket?: boolean | undefined;
}

export interface LogLine {
  level: string;
  message: string;
}

export interface IsolateOptions {
  workers: Party[];
  settings: LiveSettings;
  platform: PlatformCalls;
  storage: string;
  log(line: LogLine): void;
  /** Attaches a Tail Worker. */
  tail: ((event: TailEvent) => void) | undefined;
}

type Result<K extends keyof Commands> = Awaited<ReturnType<Commands[K]>>;

const HOST = '127.0.0.1';

/** Throws where Cloudflare would reject the upload. */
export function checkDeployment(deployment: Deployment): void {
  for (const [name, text] of Object.entries(variablesOf(deployment))) {
    const bytes = Buffer.byteLength(text);
    if (bytes > LIMITS.variableBytes)
      throw new Error(`${name} has ${bytes} bytes; a variable or secret may have ${LIMITS.variableBytes}.`);
  }
}

export class Isolates {
  readonly names: string[];
  readonly #miniflare: Miniflare;

  private constructor(miniflare: Miniflare, names: string[]) {
    this.#miniflare = miniflare;
    this.names = names;
  }

  static async start(deployment: Deployment, options: IsolateOptions): Promise<Isolates> {
    const modules = await modulesOf(deployment.versions);
    const names = [...options.workers.map(({ name }) => name), ...OBJECT_ISOLATES];
    process.env.MINIFLARE_WORKERD_V8_FLAGS = '--expose-gc --expose-statistics';
    const miniflare = new Miniflare(
      convertV4MiniflareOptions({
        host: HOST,
        port: 0,
        inspectorPort: 0,
        cf: false,
        telemetry: { enabled: false },
        resourcePersistencePath: options.storage,
        handleStructuredLogs: ({ level, message }: LogLine) => options.log({ level, message }),
        workers: [...names.map((name) => workerOptions(name, modules, deployment, options)), ...tailWorkers(options)],
      }),
    );
    try {
      await miniflare.ready;
    } catch (error) {
      await miniflare.dispose();
      throw error;
    }
    return new Isolates(miniflare, names);
  }

  async portOf(name: string): Promise<number> {
    return Number((await this.#miniflare.unsafeGetDirectURL(name)).port);
  }

  async send<K extends keyof Commands>(name: string, command: K, ...args: Parameters<Commands[K]>): Promise<Result<K>> {
    const url = `${await this.#miniflare.unsafeGetDirectURL(name, 'control')}${command}`;
    const body = JSON.stringify(args[0] ?? null);
    const response = await fetch(url, { method: 'POST', headers: { connection: 'close' }, body });
    if (!response.ok) throw new Error(`${command} failed in ${name}: ${await response.text()}`);
    return (await response.json()) as Result<K>;
  }

  broadcast<K extends keyof Commands>(command: K, ...args: Parameters<Commands[K]>): Promise<Result<K>[]> {
    return Promise.all(this.names.map((name) => this.send(name, command, ...args)));
  }

  /** Bytes of heap and buffers, read through the inspector. Includes garbage that has not been collected. */
  async memoryOf(name: string): Promise<number> {
    const socket = new WebSocket(`${await this.#miniflare.getInspectorURL()}core:user:${name}`);
    try {
      await once(socket, 'open');
      socket.send(JSON.stringify({ id: 1, method: 'Runtime.getHeapUsage' }));
      for await (const [message] of on(socket, 'message', { close: ['close'] })) {
        const { id, result, error } = JSON.parse(String(message));
        if (error) throw new Error(`The inspector of ${name} failed: ${message}`);
        if (id === 1) return result.usedSize + result.backingStorageSize;
      }
      throw new Error(`The inspector of ${name} closed the connection.`);
    } finally {
      socket.close();
    }
  }

  stop(): Promise<void> {
    return this.#miniflare.dispose();
  }
}

function variablesOf({ versions, bindings }: Deployment): Record<string, string> {
  return { ...Object.values(versions)[0]!.vars, ...bindings };
}

function versionSettings(deployment: Deployment): Record<string, VersionSettings> {
  const entries = Object.entries(deployment.versions).map(([name, version]): [string, VersionSettings] => {
    const { durableObjects, limits, versionMetadata, id = name, bindings = deployment.bindings } = version;
    // https://developers.cloudflare.com/workers/runtime-apis/bindings/version-metadata/
    const metadata = versionMetadata && { [versionMetadata]: { id, tag: '', timestamp: '2026-01-01T00:00:00.000Z' } };
    return [name, { durableObjects, limits, variables: { ...variablesOf({ ...deployment, bindings }), ...metadata } }];
  });
  return Object.fromEntries(entries);
}

function tailWorkers({ tail }: IsolateOptions): V4WorkerOptions[] {
  if (tail === undefined) return [];
  const SINK = async (request: Request) => {
    for (const event of (await request.json()) as TailEvent[]) tail(event);
    return new Response();
  };
  return [
    { name: 'tail', compatibilityDate: '2026-01-01', modules: true, script: TAIL_WORKER, serviceBindings: { SINK } },
  ];
}

function workerOptions(
  name: string,
  modules: BundleModule[],
  deployment: Deployment,
  { workers, settings, platform, tail }: IsolateOptions,
): V4WorkerOptions {
  const { compatibilityDate, compatibilityFlags, isolatesClusters, logs, assets } = Object.values(
    deployment.versions,
  )[0]!;
  const self = workers.find((worker) => worker.name === name);
  const bindings = {
    SELF: self,
    SETTINGS: settings,
    VERSIONS: versionSettings(deployment),
    FLAGS: compatibilityFlags,
    LOGS: logs,
  };
  const servePlatform = async (request: Request) => {
    const call = new URL(request.url).pathname.slice(1) as keyof PlatformCalls;
    return Response.json(platform[call]((await request.json()) as never));
  };
  return {
    name,
    compatibilityDate,
    compatibilityFlags,
    // https://developers.cloudflare.com/workers/static-assets/routing/worker-script/
    ...(self && assets && { assets: { ...assets, routerConfig: { has_user_worker: true } } }),
    tails: tail ? ['tail'] : [],
    modulesRoot: '/edge',
    modules: modules.map(({ name, type, contents }) => ({
      type,
      path: join('/edge', name),
      contents: Buffer.from(contents),
    })),
    bindings: JSON.parse(JSON.stringify(bindings)),
    serviceBindings: {
      PLATFORM: servePlatform,
      ...(deployment.egress && { EGRESS: { external: { address: `unix:${deployment.egress}`, http: {} } } }),
    },
    workerLoaders: isolatesClusters ? { LOADER: {} } : {},
    r2Buckets: deployment.bucket ? ['SNAPSHOTS'] : [],
    durableObjects: Object.fromEntries(
      OBJECT_ISOLATES.map((scriptName) => [scriptName, { className: 'ObjectHost', scriptName, useSQLite: true }]),
    ),
    unsafeDirectSockets: [
      { host: HOST, proxy: true },
      { host: HOST, entrypoint: 'control' },
    ],
  };
}

async function runtimeModule(name: string, define: Record<string, string> = {}): Promise<string> {
  const { outputFiles } = await build({
    entryPoints: [join(import.meta.dirname, '../runtime', name)],
    define,
    bundle: true,
    format: 'esm',
    external: ['cloudflare:*', 'node:*'],
    write: false,
  });
  return outputFiles[0]!.text;
}

async function modulesOf(versions: Record<string, Bundle>): Promise<BundleModule[]> {
  const json = JSON.stringify;
  const wrapper = await runtimeModule('index.ts', { CLOCK_MODULE: json(await runtimeModule('isolate-clock.ts')) });
  const entry = [
    `export { worker as default, control, ClusterGateway, ObjectHost } from './wrapper.js';`,
    `import { addVersion } from './wrapper.js';`,
    ...Object.entries(versions).flatMap(([name, { main }], i) => [
      `import * as v${i} from ${json(`./v${i}/${main}`)};`,
      `addVersion(${json(name)}, v${i});`,
    ]),
  ];
  return [
    { name: 'entry.js', type: 'ESModule', contents: entry.join('\n') },
    { name: 'wrapper.js', type: 'ESModule', contents: wrapper },
    ...Object.values(versions).flatMap(({ modules }, i) =>
      modules.map((module) => ({ ...module, name: `v${i}/${module.name}` })),
    ),
  ];
}
