/** The background traffic of a cluster, and what it is billed for once compaction runs. */
import { setTimeout as sleep } from 'node:timers/promises';
import { DEFERRAL } from '../../../../durable-objects/replica/driver/writes/deferral.ts';
import { LOG_EVENT_BYTES } from '../../../../src/apiserver/metrics/cost.ts';
import type { Overview } from '../../../../src/apiserver/tenants/overview.ts';
import { DEFAULT_REGIONS } from '../platform/index.ts';
import { type Rig, startRig } from '../rig.ts';
import { CORE, named } from './api.ts';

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

export interface PerMinute {
  writes: number;
  workerRequests: number;
  /** Calls, alarms, and a twentieth of the WebSocket messages that objects received. */
  billedRequests: number;
  rowsWritten: number;
  rowsRead: number;
  /** Summed over all objects. */
  activeSeconds: number;
  /** The replicas' part of the rows and of the active seconds. */
  ofReplicas: { rowsWritten: number; activeSeconds: number };
  workerCpuMs: number;
  logBytes: number;
  /** The size of all replicas at the end. */
  storedBytes: number;
}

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
const MESSAGES_PER_REQUEST = 20;
/** The write-back follows a compaction within this time. */
const SETTLE_MS = 1_000;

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

/** The rows that the replicas write back once the traffic has stopped: at the latest, when the whole history is compacted. */
async function writeBackRows(rig: Rig): Promise<number> {
  await rig.resetCounts();
  for (let done = false; !done; await sleep(SETTLE_MS)) {
    const { quiescent, scalars } = await rig.replicaStatus(1);
    done = quiescent && scalars.compacted === scalars.revision;
  }
  const objects = Object.entries(await rig.objectUsage());
  return objects.reduce((sum, [name, { rowsWritten }]) => sum + (name.includes('/main/') ? rowsWritten : 0), 0);
}

/**
 * Measures from one compaction to a later one. Steady traffic defers the write-back for longer than that, so one is awaited
 * at the end, and its rows are spread over the minutes that a deferral lasts at the measured rate.
 */
export async function measureCost(workload: Workload, options: CostOptions): Promise<PerMinute> {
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
  const scalars = async () => (await rig.replicaStatus(1)).scalars;
  const compactionPast = async (revision: number) => {
    for (; (await scalars()).compacted <= revision; await sleep(500)) load.check();
    await sleep(SETTLE_MS);
  };
  await load.start(workload);
  await rig.configure({ rtt: 100 });
  await compactionPast((await scalars()).revision);
  await rig.resetCounts();
  const [startedAt, writesBefore, before] = [Date.now(), load.writes, await rig.replicaStatus(1)];
  await sleep(seconds * 1000);
  await compactionPast((await scalars()).compacted);
  const [usage, objects] = [await rig.usage(), await rig.objectUsage()];
  load.check();
  const minutes = (Date.now() - startedAt) / 60_000;
  const writes = load.writes - writesBefore;
  const after = await rig.replicaStatus(1);
  const { groups } = await rig.json<Overview>('/gunwale/overview');
  const storedBytes = groups[0]!.replicas.reduce((sum, { databaseBytes = 0 }) => sum + databaseBytes, 0);
  await load[Symbol.asyncDispose]();
  const entries = after.lastIndex - before.lastIndex;
  const bytes = (entries * after.logBytes) / (after.lastIndex - after.firstIndex + 1);
  const deferrals = Math.max(entries / DEFERRAL.entries, bytes / DEFERRAL.bytes, (minutes * 60_000) / DEFERRAL.ms);
  const deferredRows = deferrals * (await writeBackRows(rig));
  const ofReplicas = (count: 'rowsWritten' | 'activeMs'): number =>
    Object.entries(objects).reduce((sum, [name, used]) => sum + (name.includes('/main/') ? used[count] : 0), 0);
  return {
    ofReplicas: {
      rowsWritten: (ofReplicas('rowsWritten') + deferredRows) / minutes,
      activeSeconds: ofReplicas('activeMs') / 1000 / minutes,
    },
    writes: writes / minutes,
    workerRequests: usage.workerRequests / minutes,
    billedRequests: (usage.objectRequests + usage.objectMessages / MESSAGES_PER_REQUEST) / minutes,
    rowsWritten: (usage.rowsWritten + deferredRows) / minutes,
    rowsRead: usage.rowsRead / minutes,
    activeSeconds: usage.activeMs / 1000 / minutes,
    workerCpuMs: usage.workerCpuMs / minutes,
    logBytes: (usage.logBytes + usage.logEvents * LOG_EVENT_BYTES) / minutes,
    storedBytes,
  };
}
