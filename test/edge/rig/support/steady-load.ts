/** The background traffic of a cluster, from scripted clients. */
import { setTimeout as sleep } from 'node:timers/promises';
import { DEFAULT_REGIONS } from '../platform/index.ts';
import { type Rig, startRig } from '../rig.ts';
import { CORE, named } from './api.ts';
import { type Measured, measureLoad } from './billing.ts';

export interface Workload {
  /** Each renews a lease every 2 s. */
  controllers: number;
  /** Each renews a lease every 10 s. */
  nodes: number;
  /** Each has a status update and an event every minute. */
  pods: number;
  watches: number;
  /** The nodes have Node objects, and the built-in controllers watch over them. */
  builtIn?: true;
}

/** kube-controller-manager, kube-scheduler and three nodes. */
export const IDLE_CLUSTER: Workload = { controllers: 2, nodes: 3, pods: 0, watches: 75 };

export const IDLE_BUILT_IN: Workload = { controllers: 0, nodes: 3, pods: 0, watches: 27, builtIn: true };

export interface CostOptions {
  replicas: 1 | 3;
  historySeconds: number;
  /** The least length of the measurement. */
  seconds: number;
}

interface Stored {
  metadata: { resourceVersion: string };
}

interface Discovery {
  items: {
    metadata: { name?: string };
    versions: { version: string; resources: { resource: string; verbs: string[] }[] }[];
  }[];
}

const leasesIn = (namespace: string): string => `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;
const DISCOVERY = { accept: 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList' };
const READY = { conditions: [{ type: 'Ready', status: 'True' }] };
/** An informer restarts its watch after 5 to 10 minutes. */
const WATCH_SECONDS = 450;

/** Each request goes to the next Worker isolate, which defeats their caches: the worst case. */
class SteadyLoad implements AsyncDisposable {
  writes = 0;
  readonly #rig: Rig;
  readonly #stop = new AbortController();
  readonly #clients: Promise<void>[] = [];
  #revision = '';

  constructor(rig: Rig) {
    this.#rig = rig;
  }

  async start({ controllers, nodes, pods, watches, builtIn }: Workload): Promise<void> {
    for (let i = 0; i < controllers; i++) await this.#lease(`controller-${i}`, 2_000, i / controllers);
    for (let i = 0; i < nodes; i++) {
      if (builtIn) await this.#write('POST', '/api/v1/nodes', { ...named(`node-${i}`), status: READY });
      await this.#lease(`node-${i}`, 10_000, i / nodes, builtIn && 'kube-node-lease');
    }
    for (let i = 0; i < pods; i++) await this.#pod(`pod-${i}`, `node-${i % nodes}`, i / pods);
    const paths = await this.#collections();
    for (let i = 0; i < watches; i++) await this.#informer(paths[i % paths.length]!, (i + 1) / watches);
  }

  /** Throws the first error of any client. */
  check(): void {
    this.#stop.signal.throwIfAborted();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#clients);
  }

  async #lease(name: string, ms: number, phase: number, namespace = 'default'): Promise<void> {
    let lease = await this.#write('POST', leasesIn(namespace), named(name));
    this.#every(ms, phase, async () => {
      const renewTime = new Date().toISOString().replace('Z', '000Z');
      const spec = { holderIdentity: name, leaseDurationSeconds: 40, renewTime };
      lease = await this.#write('PUT', `${leasesIn(namespace)}/${name}`, { ...lease, spec });
    });
  }

  async #pod(name: string, nodeName: string, phase: number): Promise<void> {
    const spec = { nodeName, containers: [{ name: 'app', image: 'app' }] };
    await this.#write('POST', `${CORE}/pods`, { metadata: { name, labels: { app: 'web' } }, spec });
    const involvedObject = { kind: 'Pod', namespace: 'default', name };
    this.#every(60_000, phase, async () => {
      const message = new Date().toISOString();
      await this.#write('PATCH', `${CORE}/pods/${name}/status`, { status: { message } });
      await this.#write('POST', `${CORE}/events`, { metadata: { generateName: name }, involvedObject, message });
    });
  }

  async #informer(path: string, phase: number): Promise<void> {
    const open = async (seconds: number) => {
      const query = `watch=1&allowWatchBookmarks=true&resourceVersion=${this.#revision}&timeoutSeconds=${seconds}`;
      const response = await this.#rig.fetch(`${path}?${query}`, { signal: this.#signal() });
      if (!response.ok) throw new Error(`watch of ${path}: ${response.status} ${await response.text()}`);
      return response.body!;
    };
    let events = await open(Math.ceil(phase * WATCH_SECONDS));
    this.#repeat(async () => {
      await events.pipeTo(new WritableStream());
      events = await open(WATCH_SECONDS);
    });
  }

  async #collections(): Promise<string[]> {
    const roots = ['/api', '/apis'].map((root) => this.#rig.json<Discovery>(root, { headers: DISCOVERY }));
    const groups = (await Promise.all(roots)).flatMap(({ items }) => items);
    return groups.flatMap(({ metadata, versions }) => {
      const { version, resources } = versions[0]!;
      const base = metadata.name ? `/apis/${metadata.name}/${version}` : `/api/${version}`;
      return resources.filter(({ verbs }) => verbs.includes('watch')).map(({ resource }) => `${base}/${resource}`);
    });
  }

  async #write(method: string, path: string, body: object): Promise<Stored> {
    const stored = await this.#rig.json<Stored>(path, { method, body });
    this.#revision = stored.metadata.resourceVersion;
    this.writes++;
    return stored;
  }

  #every(ms: number, phase: number, act: () => Promise<void>): void {
    this.#repeat(async () => {
      await sleep(ms + 5 - ((Date.now() - phase * ms) % ms), undefined, { signal: this.#signal() });
      await act();
    });
  }

  #repeat(act: () => Promise<void>): void {
    const loop = async () => {
      for (;;) await act();
    };
    this.#clients.push(loop().catch((error) => this.#stop.abort(error)));
  }

  #signal(): AbortSignal {
    return AbortSignal.any([this.#stop.signal]);
  }
}

export async function measureCost(workload: Workload, options: CostOptions): Promise<Measured> {
  const { replicas, historySeconds, seconds } = options;
  await using resources = new AsyncDisposableStack();
  const rig = await startRig({
    legacyConfig: true,
    placement: { replicas, locations: DEFAULT_REGIONS.slice(0, replicas) },
    settings: {
      compactionIntervalSeconds: historySeconds,
      eventTTLSeconds: historySeconds,
      ...(workload.builtIn && { workloadControllers: true }),
    },
  });
  resources.defer(() => rig.stop());
  const load = resources.use(new SteadyLoad(rig));
  await load.start(workload);
  return await measureLoad(rig, {
    cluster: { uid: 'default', json: rig.json.bind(rig) },
    writes: async () => load.writes,
    check: () => load.check(),
    run: () => sleep(seconds * 1000),
    stop: () => load[Symbol.asyncDispose](),
  });
}
