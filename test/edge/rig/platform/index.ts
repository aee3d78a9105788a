import { randomUUID } from 'node:crypto';
import { Agent } from 'node:https';
import { join } from 'node:path';
import type { ClusterKeys } from '../../../../src/local/pki/certificates.ts';
import type { Location } from '../../../../src/protocol/groups/placement.ts';
import type { Bundle } from '../bundle.ts';
import {
  DEFAULT_RULES,
  EXCEEDED,
  type LiveSettings,
  noUsage,
  type ObjectUsage,
  objectKey,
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
import { storedLogs, type TailEvent } from './workers-logs.ts';

export interface PlatformOptions extends Partial<Rules> {
  regions?: readonly Location[];
  /** Number of Worker isolates, spread over the regions in turn. Default: one per region, at least two. */
  isolates?: number;
  mtls?: boolean;
  /** Receives the console output instead of `logs`. */
  onLog?(line: LogLine): void;
  /** Attaches a Tail Worker, which fills `workersLogs`. */
  tail?: boolean;
}

export interface Redeployment {
  bundle?: Bundle;
  bindings?: Record<string, string>;
  /** For the version metadata binding. Default: random. */
  id?: string;
  /** How long objects that are in memory may keep their code and variables. Default: 0. */
  deferMs?: number;
}

export interface FetchOptions extends ClientOptions {
  /** Sends the request to the first isolate in this region. */
  region?: Location;
}

export type TraceFilter = Partial<Record<'kind' | 'from' | 'to' | 'operation', string | RegExp>>;

/** An object that was in memory during a deploy has hibernated if nothing calls it for this long. */
const HIBERNATION_MS = 10_000;

export const DEFAULT_REGIONS: readonly Location[] = ['wnam', 'enam', 'weur'];

/** The model of Cloudflare. It runs any bundle; `Rig` adds what is specific to a cluster. */
export class Platform {
  url = '';
  readonly data: string;
  /** PEM of the root that the edge's certificate chains to. */
  readonly ca: string;
  readonly logs: LogLine[] = [];
  /** What Workers Logs would store under the upload's settings. Needs the option `tail`. */
  readonly workersLogs: object[] = [];
  protected readonly directory: Directory;
  readonly #workers: Party[];
  readonly #settings: LiveSettings;
  readonly #proxy: EdgeProxy;
  readonly #agent: Agent;
  readonly #log: (line: LogLine) => void;
  readonly #hasTail: boolean;
  readonly #exceeded: string[] = [];
  #updateTimers: NodeJS.Timeout[] = [];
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
    this.#settings = { rules: { ...DEFAULT_RULES, ...Object.fromEntries(rules) }, assigned: {}, deferred: {} };
    const portOf = (name: string) => this.portOf(name);
    this.#proxy = new EdgeProxy({
      tls: keys.server,
      mtls,
      workers: this.#workers,
      portOf,
      rules: this.#settings.rules,
    });
    this.#agent = new Agent({ ca: this.ca, keepAlive: true });
    this.#hasTail = options.tail ?? false;
    const { onLog = (line) => this.logs.push(line) } = options;
    this.#log = (line) => {
      if (line.message.startsWith(EXCEEDED)) this.#exceeded.push(line.message.slice(EXCEEDED.length));
      onLog(line);
    };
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
    const { logs } = Object.values(deployment.versions)[0]!;
    const tail = this.#hasTail ? (event: TailEvent) => this.workersLogs.push(...storedLogs(event, logs)) : undefined;
    const options = { workers: this.#workers, settings: this.#settings, platform, storage, log: this.#log, tail };
    this.#isolates = this.#stopIsolates().then(() => Isolates.start(deployment, options));
    await this.#isolates;
  }

  /**
   * Deploys again. What is omitted stays as it is.
   * https://developers.cloudflare.com/durable-objects/deployments/durable-objects-code-updates/
   */
  async redeploy({ bundle, bindings, id = randomUUID(), deferMs = 0 }: Redeployment = {}): Promise<void> {
    const before = this.#deployment!;
    const next = { ...before, ...(bindings && { bindings }) };
    checkDeployment(next);
    const deferred = deferMs > 0 ? await this.#awake() : {};
    if (bundle || deferMs > 0) {
      const kept = Object.entries(before.versions).filter(([name]) => Object.values(deferred).includes(name));
      const earlier = kept.map(([name, version]) => [name, { bindings: before.bindings, ...version }]);
      next.versions = {
        [id]: { ...(bundle ?? Object.values(before.versions)[0]!), id },
        ...Object.fromEntries(earlier),
      };
      this.#settings.assigned = {};
    }
    this.#settings.deferred = deferred;
    await this.deploy(next);
    if (deferMs === 0) return;
    const later = (ms: number, step: () => Promise<void>): NodeJS.Timeout =>
      // A step fails only if the rig is stopped or deployed again meanwhile.
      setTimeout(() => void step().catch(() => undefined), ms);
    this.#updateTimers = [
      later(HIBERNATION_MS, () => this.#endDeferral()),
      later(deferMs, () => this.finishCodeUpdate()),
    ];
  }

  /** Resets the objects that a deferred update has left on earlier code. */
  async finishCodeUpdate(): Promise<void> {
    await this.#endDeferral();
    const [awake, latest, isolates] = [
      await this.#awake(),
      Object.keys(this.#deployment!.versions)[0],
      await this.isolates(),
    ];
    const outdated = this.objects().filter((object) => (awake[objectKey(object)] ?? latest) !== latest);
    await Promise.all(outdated.map((object) => isolates.send(object.isolate, 'restart', object)));
  }

  #endDeferral(): Promise<void> {
    this.#settings.deferred = {};
    return this.configure({});
  }

  async #awake(): Promise<Record<string, string>> {
    return Object.assign({}, ...(await (await this.isolates()).broadcast('awake')));
  }

  /** The limits that were exceeded since the last call. `stop` throws if any are left. */
  takeExceeded(): string[] {
    return this.#exceeded.splice(0);
  }

  /** The deployed variables and secrets. */
  get bindings(): Record<string, string> {
    return { ...this.#deployment?.bindings };
  }

  async fetch(path: string, { region, ...options }: FetchOptions = {}): Promise<Response> {
    const isolate = region ? this.#isolateIn(region) : options.isolate;
    return fetchThrough(this.#agent, this.url + path, { ...options, isolate });
  }

  /** Keeps clients that choose no isolate in one region. Without a region, their requests go to each in turn again. */
  pin(region?: Location): void {
    this.#proxy.pinned = region && this.#isolateIn(region);
  }

  #isolateIn(region: Location): number {
    const isolate = this.#workers.findIndex((worker) => worker.region === region);
    if (isolate === -1) throw new Error(`The rig has no Worker isolate in ${region}.`);
    return isolate;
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

  /** Resets an object, and erases its storage and its alarm. */
  async empty(name: string): Promise<void> {
    const object = this.directory.named(name);
    await (await this.isolates()).send(object.isolate, 'empty', object);
  }

  /** Restarts an object as the dashboard's Data Studio would start it: without its name. Returns the start's number. */
  async startById(name: string): Promise<number> {
    const object = this.directory.named(name);
    return (await this.isolates()).send(object.isolate, 'startById', object);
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
    this.#proxy.coupled.resetCounts();
  }

  async trace(filter: TraceFilter = {}): Promise<TraceEvent[]> {
    const events = (await (await this.isolates()).broadcast('trace')).flat();
    return events.filter((event) => matches(event, filter)).sort((a, b) => a.at - b.at);
  }

  async usage(): Promise<Usage> {
    const parts = await (await this.isolates()).broadcast('usage');
    const total = { ...noUsage(), ...this.#proxy.coupled.usage() };
    for (const part of parts) for (const name of Object.keys(total) as (keyof Usage)[]) total[name] += part[name];
    return { ...total, maxDepth: Math.max(...parts.map((part) => part.maxDepth)) };
  }

  /** By name, for the objects that have used anything. */
  async objectUsage(): Promise<Record<string, ObjectUsage>> {
    return Object.assign({}, ...(await (await this.isolates()).broadcast('objectUsage')));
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
    const exceeded = this.takeExceeded();
    if (exceeded.length > 0) throw new Error(`Cloudflare's limits were exceeded:\n${exceeded.slice(0, 10).join('\n')}`);
  }

  protected isolates(): Promise<Isolates> {
    return this.#isolates ?? Promise.reject(new Error('Nothing is deployed.'));
  }

  async #stopIsolates(): Promise<void> {
    for (const timer of this.#updateTimers.splice(0)) clearTimeout(timer);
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
