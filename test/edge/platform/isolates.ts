/** Runs a deployment in Miniflare: each isolate is a Worker of its own that loads the wrapper and the bundles. */
import { on, once } from 'node:events';
import { join } from 'node:path';
import { build } from 'esbuild';
import { convertV4MiniflareOptions, Miniflare, type Request, Response, type V4WorkerOptions } from 'miniflare';
import { WebSocket } from 'ws';
import type { Bundle, BundleModule } from '../bundle.ts';
import { type Commands, LIMITS, type LiveSettings, type Party, type PlatformCalls } from '../model.ts';
import { OBJECT_ISOLATES } from './directory.ts';

export interface Deployment {
  /** Compatibility settings and `vars` are those of the first version. */
  versions: Record<string, Bundle>;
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
        workers: names.map((name) => workerOptions(name, modules, deployment, options)),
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

function workerOptions(
  name: string,
  modules: BundleModule[],
  deployment: Deployment,
  { workers, settings, platform }: IsolateOptions,
): V4WorkerOptions {
  const { compatibilityDate, compatibilityFlags, isolatesClusters } = Object.values(deployment.versions)[0]!;
  const self = workers.find((worker) => worker.name === name);
  const bindings = { SELF: self, SETTINGS: settings, VARIABLES: variablesOf(deployment) };
  const servePlatform = async (request: Request) => {
    const call = new URL(request.url).pathname.slice(1) as keyof PlatformCalls;
    return Response.json(platform[call]((await request.json()) as never));
  };
  return {
    name,
    compatibilityDate,
    compatibilityFlags,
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
    external: ['cloudflare:*'],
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
    ...Object.entries(versions).flatMap(([name, { main, durableObjects }], i) => [
      `import * as v${i} from ${json(`./v${i}/${main}`)};`,
      `addVersion(${json(name)}, { exports: v${i}, durableObjects: ${json(durableObjects)} });`,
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
