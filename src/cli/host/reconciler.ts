/** Runs the nodes that the server assigns to a host, and reports on them. `gunwale start` and `node host` both use it. */
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type {
  Assignment,
  HostChanges,
  HostPlan,
  HostSync,
  NodeReport,
  NodeState,
  NodeToken,
  NodeTokenRequest,
} from '../../apiserver/tenants/node-hosts.ts';
import { containerNodeName } from '../../machinery/meta/container-nodes.ts';
import { HOST_CHANGES_PATH, HOST_PATH, HOST_WAIT_MS } from '../../protocol/services/node-host.ts';
import { backoff } from '../../util/delay.ts';
import { backoffMs } from '../agent/backoff.ts';
import { MAX_STOP_SECONDS } from '../container-node/protocol.ts';
import type { Client } from '../shared/client.ts';

/** In case a change has gone unnoticed. */
const RESYNC_MS = 600_000;
const FAREWELL_MS = 2_000;
/** A stop that takes longer says what it waits for. */
const QUIET_STOP_MS = 2_000;
const [FIRST_RETRY_MS, MAX_RETRY_MS] = [1_000, 300_000];
/** A node that fails sooner after it was Ready counts as failing. */
const STABLE_MS = 60_000;

export interface NodeRun {
  cluster: Assignment;
  /** Starts at 1. */
  number: number;
  /** Stops the node. Its pods get their grace periods. */
  signal: AbortSignal;
  /** Cuts those short. */
  hurry: AbortSignal;
  /** After `signal`: whether the node's volume is about to be removed. */
  isRemoved(): boolean;
  /** Asks the server for a join token. */
  token(): Promise<NodeToken>;
  onProgress(message: string): void;
  onWarning(message: string): void;
  onReady(): void;
}

export interface NodeRuntime {
  /** Resolves when the node has ended after `signal`, and rejects if it ends by itself. */
  run(node: NodeRun): Promise<void>;
  /** Removes the volumes of all clusters but these, which are given by uid. */
  removeVolumes(kept: ReadonlySet<string>): Promise<void>;
}

export interface HostOptions {
  id: string;
  capacity: number;
  /** A client of `system`, with the host's credential. */
  system(): Client;
  runtime: NodeRuntime;
  /** Whether an error of the server ends the host. Others are retried. */
  isFatal(error: unknown): boolean;
  /** For what goes well. */
  inform(line: string): void;
  warn(line: string, cluster?: string): void;
}

interface Node {
  readonly cluster: Assignment;
  readonly number: number;
  readonly stop: AbortController;
  readonly hurry: AbortController;
  isRemoved?: boolean;
  ended?: Promise<void>;
  state: NodeState;
  message: string;
}

/** A node restarts when its key changes. */
const keyOf = ({ uid, version, settingsDigest = '' }: Assignment, number: number): string =>
  `${uid}/${version}/${settingsDigest}/${number}`;
const pause = (ms: number, signal: AbortSignal): Promise<void> =>
  sleep(ms, undefined, { signal }).catch(() => undefined);

export class NodeHost {
  readonly #options: HostOptions;
  readonly #nodes = new Map<string, Node>();
  /** Their pods are ending, which holds up no other node. */
  readonly #stopping = new Set<Node>();
  /** Aborted when a node has something to report. */
  #news = new AbortController();
  /** The uids of the clusters whose volumes remain. */
  #volumes: string | undefined;
  #volumeError: string | undefined;
  #onSync: (() => void)[] = [];

  constructor(options: HostOptions) {
    this.#options = options;
  }

  /** Resolves when a plan that was requested after this call is in effect. */
  nextSync(): Promise<void> {
    this.#news.abort();
    return new Promise((resolve) => this.#onSync.push(resolve));
  }

  /** Ends the nodes that are stopping, and those that have yet to, without waiting for their pods. */
  hurry(): void {
    for (const node of [...this.#nodes.values(), ...this.#stopping]) node.hurry.abort();
  }

  /** Resolves after `signal`, when every node has ended. Nodes keep running while the server cannot be reached. */
  async run(signal: AbortSignal): Promise<void> {
    // The loop may be waiting for the engine. A node that started meanwhile would remove the last start's container.
    signal.addEventListener('abort', () => {
      for (const { stop } of this.#nodes.values()) stop.abort();
    });
    try {
      for (let failures = 0; !signal.aborted;) {
        try {
          const revision = await this.#reconcile(signal);
          failures = 0;
          await this.#awaitChange(revision, AbortSignal.any([signal, this.#news.signal]));
        } catch (error) {
          if (signal.aborted) break;
          if (this.#options.isFatal(error)) throw error;
          if (failures === 1) this.#options.warn(`The node host keeps trying: ${(error as Error).message}`);
          await pause(backoffMs(failures++), signal);
        }
      }
    } finally {
      const reports = this.#reports().map(
        (report): NodeReport => ({ ...report, state: 'HostStopped', message: 'its node host has stopped' }),
      );
      const farewell =
        reports.length > 0 && this.#sync(reports, AbortSignal.timeout(FAREWELL_MS), true).catch(() => undefined);
      for (const key of [...this.#nodes.keys()]) this.#stopNode(key, false);
      const notice = `Waiting up to ${MAX_STOP_SECONDS} s for the pods to end. A second Ctrl-C kills them.`;
      const timer = setTimeout(() => this.#options.warn(notice), QUIET_STOP_MS);
      await Promise.all([this.#untilStopped(() => true), farewell]).finally(() => clearTimeout(timer));
    }
  }

  async #sync(reports: NodeReport[], signal: AbortSignal, isStopping?: true): Promise<HostPlan> {
    const { id, capacity, system } = this.#options;
    const body: HostSync = { id, capacity, reports, isStopping };
    return json((await system().transfer('POST', `${HOST_PATH}/sync`, { body, signal })).body) as Promise<HostPlan>;
  }

  /** Returns the revision of the plan that is now in effect. */
  async #reconcile(signal: AbortSignal): Promise<number> {
    this.#news = new AbortController();
    const waiting = this.#onSync.length;
    const { revision, clusters } = await this.#sync(this.#reports(), signal);
    const wanted = new Map(
      clusters.flatMap((cluster) =>
        Array.from(
          { length: cluster.nodes },
          (_, index) => [keyOf(cluster, index + 1), { cluster, number: index + 1 }] as const,
        ),
      ),
    );
    const kept = new Set(clusters.map(({ uid }) => uid));
    const isRemoved = ({ cluster }: Node): boolean => !kept.has(cluster.uid);
    for (const [key, node] of this.#nodes) if (!wanted.has(key)) this.#stopNode(key, isRemoved(node));
    for (const [key, { cluster, number }] of wanted)
      if (!this.#nodes.has(key) && !signal.aborted) this.#nodes.set(key, this.#startNode(cluster, number));
    // Most such nodes end at once. The volumes of the others go with a later plan.
    await Promise.race([this.#untilStopped(isRemoved), sleep(QUIET_STOP_MS, undefined, { ref: false })]);
    for (const { cluster } of this.#stopping) kept.add(cluster.uid);
    await this.#removeVolumes([...kept]);
    for (const resolve of this.#onSync.splice(0, waiting)) resolve();
    return revision;
  }

  /** A failure is tried again with the next plan. */
  async #removeVolumes(kept: string[]): Promise<void> {
    const wanted = kept.toSorted().join();
    if (wanted === this.#volumes) return;
    try {
      await this.#options.runtime.removeVolumes(new Set(kept));
      this.#volumes = wanted;
    } catch (error) {
      const { message } = error as Error;
      // Nodes that wait for the same engine report that themselves.
      if (message !== this.#volumeError && this.#nodes.size === 0)
        this.#options.warn(`Warning: the volumes of former clusters could not be removed: ${message}`);
      this.#volumeError = message;
    }
  }

  async #awaitChange(after: number, signal: AbortSignal): Promise<void> {
    const deadline = performance.now() + RESYNC_MS;
    try {
      for (let revision = after; performance.now() < deadline;) {
        const client = this.#options.system().withTimeout(2 * HOST_WAIT_MS);
        const { body } = await client.transfer('GET', `${HOST_CHANGES_PATH}?after=${revision}`, { signal });
        const changes = (await json(body)) as HostChanges;
        if (changes.changed) return;
        revision = changes.revision;
        // A server that is shutting down responds at once.
        await sleep(FIRST_RETRY_MS / 10, undefined, { signal });
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  /** A cluster has the state of its worst node. */
  #reports(): NodeReport[] {
    return [...Map.groupBy(this.#nodes.values(), ({ cluster }) => cluster.uid)].map(([uid, nodes]) => {
      const { cluster, number, state, message } =
        nodes.find((node) => node.state === 'Failed') ?? nodes.find((node) => node.state !== 'Ready') ?? nodes[0]!;
      const text = state === 'Ready' ? '' : `node ${containerNodeName(number)}: ${message}`;
      return {
        uid,
        nodes: nodes.length,
        version: cluster.version,
        settingsDigest: cluster.settingsDigest,
        state,
        message: text,
      };
    });
  }

  #startNode(cluster: Assignment, number: number): Node {
    const [stop, hurry] = [new AbortController(), new AbortController()];
    const node: Node = { cluster, number, stop, hurry, state: 'Starting', message: 'starting' };
    // It has this node's volume, or at least its container's name.
    const isPredecessor = (other: Node): boolean => other.cluster.name === cluster.name && other.number === number;
    node.ended = this.#untilStopped(isPredecessor).then(() => this.#keepRunning(node));
    return node;
  }

  #stopNode(key: string, isRemoved: boolean): void {
    const node = this.#nodes.get(key)!;
    this.#nodes.delete(key);
    this.#stopping.add(node);
    node.isRemoved = isRemoved;
    node.stop.abort();
    node.ended = node.ended!.then(() => {
      this.#stopping.delete(node);
      this.#news.abort();
      this.#options.inform(`Stopped node ${containerNodeName(node.number)} of cluster ${node.cluster.name}.`);
    });
  }

  #untilStopped(isAwaited: (node: Node) => boolean): Promise<unknown> {
    return Promise.all([...this.#stopping].filter(isAwaited).map(({ ended }) => ended));
  }

  /** A node that has failed counts as failed until it is Ready, so that its cause stays visible during the next attempt. */
  async #keepRunning(node: Node): Promise<void> {
    const { id, system, runtime, inform, warn } = this.#options;
    const { cluster, number, stop } = node;
    const title = `node ${containerNodeName(number)} of cluster ${cluster.name}`;
    const request: NodeTokenRequest = { id, cluster: cluster.name, uid: cluster.uid, node: number };
    const report = (state: NodeState, message = ''): void => {
      Object.assign(node, { state, message });
      this.#news.abort();
    };
    for (let failures = 0; !stop.signal.aborted;) {
      let readyAt: number | undefined;
      try {
        await runtime.run({
          cluster,
          number,
          signal: stop.signal,
          hurry: node.hurry.signal,
          isRemoved: () => node.isRemoved === true,
          token: () => system().json<NodeToken>('POST', `${HOST_PATH}/token`, request),
          onProgress: (message) => node.state === 'Failed' || report('Starting', message),
          onWarning: (message) => warn(`Warning: ${title}: ${message}`),
          onReady() {
            readyAt = performance.now();
            inform(`Started ${title}.`);
            report('Ready');
          },
        });
      } catch (error) {
        if (stop.signal.aborted) return;
        const { message } = error as Error;
        if (message !== node.message) warn(`Warning: ${title}: ${message}`, cluster.name);
        if (readyAt !== undefined && performance.now() - readyAt > STABLE_MS) failures = 0;
        report(readyAt === undefined ? 'Failed' : 'Starting', message);
        await pause(backoff(FIRST_RETRY_MS, failures++, MAX_RETRY_MS), stop.signal);
      }
    }
  }
}
