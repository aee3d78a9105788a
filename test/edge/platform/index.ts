import { Agent } from 'node:https';
import { join } from 'node:path';
import type { ClusterKeys } from '../../../src/local/certificates.ts';
import type { Location } from '../../../src/protocol/placement.ts';
import type { Bundle } from '../bundle.ts';
import {
  DEFAULT_RULES,
  type LiveSettings,
  noUsage,
  type Party,
  type PlacedObject,
  type PlatformCalls,
  type Rules,
  type TraceEvent,
  type Usage,
} from '../model.ts';
import { type ClientOptions, fetchThrough } from './client.ts';
import { Directory } from './directory.ts';
import { checkDeployment, type Deployment, Isolates, type LogLine } from './isolates.ts';
import { EdgeProxy } from './proxy.ts';

export interface PlatformOptions extends Partial<Rules> {
  regions?: readonly Location[];
  /** Number of Worker isolates, spread over the regions in turn. Default: one per region, at least two. */
  isolates?: number;
  mtls?: boolean;
  /** Receives the console output instead of `logs`. */
  onLog?(line: LogLine): void;
}

export interface FetchOptions extends ClientOptions {
  /** Sends the request to the first isolate in this region. */
  region?: Location;
}

export type TraceFilter = Partial<Record<'kind' | 'from' | 'to' | 'operation', string | RegExp>>;

export const DEFAULT_REGIONS: readonly Location[] = ['wnam', 'enam', 'weur'];

/** The model of Cloudflare. It runs any bundle; `Rig` adds what is specific to a cluster. */
export class Platform {
  url = '';
  readonly data: string;
  /** PEM of the root that the edge's certificate chains to. */
  readonly ca: string;
  readonly logs: LogLine[] = [];
  protected readonly directory: Directory;
  readonly #workers: Party[];
  readonly #settings: LiveSettings;
  readonly #proxy: EdgeProxy;
  readonly #agent: Agent;
  readonly #log: (line: LogLine) => void;
  #deployment: Deployment | undefined;
  #isolates: Promise<Isolates> | undefined;

  constructor(data: string, keys: ClusterKeys, options: PlatformOptions) {
    const { regions = DEFAULT_REGIONS, isolates = Math.max(2, regions.length), mtls = false } = options;
    const rules = Object.entries(options).filter(([name, value]) => name in DEFAULT_RULES && value !== undefined);
    this.data = data;
    this.ca = keys.ca.cert;
    this.directory = new Directory(join(data, 'objects.json'));
    this.#workers = Array.from({ length: isolates }, (_, i) => ({
      name: `worker-${i}`,
      region: regions[i % regions.length]!,
    }));
    this.#settings = { rules: { ...DEFAULT_RULES, ...Object.fromEntries(rules) }, assigned: {} };
    const portOf = (name: string) => this.portOf(name);
    this.#proxy = new EdgeProxy({ tls: keys.server, mtls, workers: this.#workers, portOf });
    this.#agent = new Agent({ ca: this.ca, keepAlive: true });
    this.#log = options.onLog ?? ((line) => this.logs.push(line));
  }

  async listen(port: number): Promise<void> {
    this.url = `https://127.0.0.1:${await this.#proxy.listen(port)}`;
  }

  /** Replaces all isolates and keeps the port and the data. Requests that arrive meanwhile wait. */
  async deploy(deployment: Deployment): Promise<void> {
    checkDeployment(deployment);
    this.#deployment = deployment;
    const platform: PlatformCalls = {
      place: ({ address, caller }) => this.directory.place(address, caller),
      remainingMs: (request) => this.#settings.rules.waitUntilMs - this.#proxy.msSinceEnd(request),
    };
    const storage = join(this.data, 'state');
    const options = { workers: this.#workers, settings: this.#settings, platform, storage, log: this.#log };
    this.#isolates = this.#stopIsolates().then(() => Isolates.start(deployment, options));
    await this.#isolates;
  }

  /** Deploys again. What is omitted stays as it is. */
  redeploy({ bundle, bindings }: { bundle?: Bundle; bindings?: Record<string, string> } = {}): Promise<void> {
    if (bundle) this.#settings.assigned = {};
    return this.deploy({
      ...this.#deployment!,
      ...(bundle && { versions: { bundle } }),
      ...(bindings && { bindings }),
    });
  }

  /** The deployed variables and secrets. */
  get bindings(): Record<string, string> {
    return { ...this.#deployment?.bindings };
  }

  async fetch(path: string, { region, ...options }: FetchOptions = {}): Promise<Response> {
    const isolate = region ? this.#workers.findIndex((worker) => worker.region === region) : options.isolate;
    if (isolate === -1) throw new Error(`The rig has no Worker isolate in ${region}.`);
    return fetchThrough(this.#agent, this.url + path, { ...options, isolate });
  }

  /** Throws unless the status is 2xx. */
  async json<T = unknown>(path: string, options?: FetchOptions): Promise<T> {
    const response = await this.fetch(path, options);
    if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
    return response.json();
  }

  async configure(rules: Partial<Rules>): Promise<void> {
    Object.assign(this.#settings.rules, rules);
    await (await this.isolates()).broadcast('configure', this.#settings);
  }

  /** Resets one object or all: memory and sockets are lost, storage stays. */
  async restart(name?: string): Promise<void> {
    const isolates = await this.isolates();
    const objects = name === undefined ? this.objects() : [this.directory.named(name)];
    await Promise.all(objects.map((object) => isolates.send(object.isolate, 'restart', object)));
  }

  /**
   * Moves a party to another version. An object restarts, if it exists; a Worker isolate finishes its requests on the old code.
   * https://developers.cloudflare.com/durable-objects/deployments/durable-objects-code-updates/
   */
  async switchVersion(party: string, version: string): Promise<void> {
    if (!this.#deployment?.versions[version]) throw new Error(`The rig was not started with version ${version}.`);
    this.#settings.assigned[party] = version;
    await this.configure({});
    if (this.objects().some(({ name }) => name === party)) await this.restart(party);
  }

  /** Every object that was ever called, in order of creation. */
  objects(): PlacedObject[] {
    return [...this.directory.objects];
  }

  /** How often an object was loaded into memory since the last deploy. Asking does not wake it. */
  async startsOf(name: string): Promise<number> {
    return (await this.isolates()).send(this.directory.named(name).isolate, 'startsOf', name);
  }

  /** Clears the trace and the usage. */
  async resetCounts(): Promise<void> {
    await (await this.isolates()).broadcast('resetCounts');
  }

  async trace(filter: TraceFilter = {}): Promise<TraceEvent[]> {
    const events = (await (await this.isolates()).broadcast('trace')).flat();
    return events.filter((event) => matches(event, filter)).sort((a, b) => a.at - b.at);
  }

  async usage(): Promise<Usage> {
    const parts = await (await this.isolates()).broadcast('usage');
    const total = noUsage();
    for (const part of parts) for (const name of Object.keys(total) as (keyof Usage)[]) total[name] += part[name];
    return { ...total, maxDepth: Math.max(...parts.map((part) => part.maxDepth)) };
  }

  /** Bytes of heap and buffers by isolate name. */
  async memory(): Promise<Record<string, number>> {
    const isolates = await this.isolates();
    const samples = isolates.names.map(async (name) => [name, await isolates.memoryOf(name)]);
    return Object.fromEntries(await Promise.all(samples));
  }

  /** As `memory`, after a garbage collection. All isolates pause for each one's collection. */
  async liveMemory(): Promise<Record<string, number>> {
    const isolates = await this.isolates();
    const samples: Record<string, number> = {};
    for (const name of isolates.names) samples[name] = await isolates.send(name, 'liveMemory');
    return samples;
  }

  /** The plain HTTP port of a Worker isolate, behind the proxy. It takes absolute URLs. */
  async portOf(worker: string): Promise<number> {
    return (await this.isolates()).portOf(worker);
  }

  async stop(): Promise<void> {
    this.#agent.destroy();
    this.#proxy.close();
    await this.#stopIsolates();
  }

  protected isolates(): Promise<Isolates> {
    return this.#isolates ?? Promise.reject(new Error('Nothing is deployed.'));
  }

  async #stopIsolates(): Promise<void> {
    // A failed start was reported by `deploy` and left nothing running.
    const running = this.#isolates?.catch(() => undefined);
    this.#isolates = undefined;
    await (await running)?.stop();
  }
}

function matches(event: TraceEvent, filter: TraceFilter): boolean {
  return Object.entries(filter).every(([field, wanted]) => {
    const value = event[field as keyof TraceFilter];
    return typeof wanted === 'string' ? value === wanted : wanted.test(value);
  });
}
