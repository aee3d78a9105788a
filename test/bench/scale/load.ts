/** The background load of the scale benchmark: single reads, writes and one pod watch per node. */

import { randomInt, randomUUID } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { KubeObject } from '../../../src/machinery/api/object.ts';
import type { FetchOptions } from '../../edge/rig/platform/index.ts';
import type { Rig } from '../../edge/rig/rig.ts';
import { podManifest, podPath, type Sizes, UID_PREFIX } from './cluster.ts';
import { PROTOBUF } from './lists.ts';
import { TextSearch } from './text-search.ts';

export type Latencies = Record<'read' | 'write', number[]>;

/** Sorts after the generated namespaces, so that new pods are in none of the counted pages. */
const NAMESPACE = 'scratch';
const NEW_PODS = `/api/v1/namespaces/${NAMESPACE}/pods`;
const OPENED_AT_ONCE = 16;
const DELIVERY_MS = 30_000;
const DRAIN_MS = 2_000;
const REQUEST_MS = 60_000;
/** Beyond this a request is not sent and counts as infinitely slow, so that an overloaded run still ends. */
const MAX_IN_FLIGHT = 200;

export class Load {
  readonly #rig: Rig;
  readonly #sizes: Sizes;
  readonly #fail: (message: string) => void;
  readonly #closing = new AbortController();
  /** By watched node: acknowledged pod updates minus events received. */
  readonly #undelivered = new Map<number, number>();
  readonly #created: string[] = [];
  #inFlight = 0;
  #suspension: Promise<unknown> | undefined;
  events = 0;

  constructor(rig: Rig, sizes: Sizes, fail: (message: string) => void) {
    this.#rig = rig;
    this.#sizes = sizes;
    this.#fail = fail;
    setMaxListeners(0, this.#closing.signal);
  }

  /** Opens the watches of the first `watches` nodes. */
  async open(watches: number): Promise<void> {
    await this.#ensure('/api/v1/namespaces', NAMESPACE);
    await this.#ensure(`/api/v1/namespaces/${NAMESPACE}/serviceaccounts`, 'default');
    const { resourceVersion } = (await this.#rig.json<KubeObject>(NEW_PODS)).metadata;
    let next = 0;
    const openRest = async (): Promise<void> => {
      while (next < watches) await this.#watch(next++, resourceVersion!);
    };
    await Promise.all(Array.from({ length: OPENED_AT_ONCE }, openRest));
  }

  /** Sends `rate` reads and `rate` writes a second during `work`. Latencies count from the scheduled time. */
  async during(rate: number, work: Promise<unknown>): Promise<Latencies> {
    const latencies: Latencies = { read: [], write: [] };
    const timed = async (kind: keyof Latencies, due: number, send: () => Promise<unknown>): Promise<void> => {
      if (this.#inFlight === MAX_IN_FLIGHT) return void latencies[kind].push(Infinity);
      this.#inFlight++;
      await send().catch((error: Error) => this.#fail(`${kind}: ${error.message.trim()}`));
      this.#inFlight--;
      latencies[kind].push(performance.now() - due);
    };
    const ended = work.then(() => true);
    const requests: Promise<void>[] = [];
    for (let [n, due, done] = [0, performance.now(), false]; !done; n++) {
      if (this.#suspension !== undefined) due = await this.#suspension.then(() => performance.now());
      const pod = podPath(randomInt(this.#sizes.pods), this.#sizes);
      requests.push(
        timed('write', due, () => this.#write(n)),
        timed('read', due, () => this.#send(pod, {})),
      );
      due += 1000 / rate;
      done = await Promise.race([ended, sleep(Math.max(0, due - performance.now()), false)]);
    }
    await Promise.all(requests);
    return latencies;
  }

  /** Sends nothing during a measurement that stops the isolates, so that it does not count as their latency. */
  async suspendedFor<T>(measure: () => Promise<T>): Promise<T> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#suspension = promise;
    try {
      for (const deadline = Date.now() + DRAIN_MS; this.#inFlight > 0 && Date.now() < deadline;) await sleep(10);
      return await measure();
    } finally {
      this.#suspension = undefined;
      resolve();
    }
  }

  /** Checks that each watch got as many events as its node had updates. */
  async close(): Promise<void> {
    const wrong = (): number => [...this.#undelivered.values()].filter((count) => count !== 0).length;
    for (const deadline = Date.now() + DELIVERY_MS; wrong() > 0 && Date.now() < deadline;) await sleep(100);
    if (wrong() > 0) this.#fail(`${wrong()} watches got the wrong number of events`);
    this.#closing.abort();
  }

  /** Of five writes, one creates a pod, one deletes it, one updates a node and two update a pod. */
  async #write(n: number): Promise<void> {
    const id = randomUUID();
    const patch = { method: 'PATCH', body: { metadata: { annotations: { change: id } } } };
    const { pods, nodes } = this.#sizes;
    if (n % 5 === 0) {
      await this.#send(NEW_PODS, { body: podManifest(id) });
      this.#created.push(id);
    } else if (n % 5 === 4 && this.#created.length > 0) {
      await this.#send(`${NEW_PODS}/${this.#created.shift()}?gracePeriodSeconds=0`, { method: 'DELETE' });
    } else if (n % 5 === 2) {
      await this.#send(`/api/v1/nodes/node-${randomInt(nodes)}`, patch);
    } else {
      const pod = randomInt(pods);
      await this.#send(podPath(pod, this.#sizes), patch);
      this.#expect(pod % nodes, 1);
    }
  }

  #send(path: string, options: FetchOptions): Promise<unknown> {
    return this.#rig.json(path, { ...options, signal: AbortSignal.timeout(REQUEST_MS) });
  }

  async #ensure(path: string, name: string): Promise<void> {
    const response = await this.#rig.fetch(path, { body: { metadata: { name } } });
    const text = await response.text();
    if (!response.ok && response.status !== 409) throw new Error(`${path}: ${response.status} ${text}`);
  }

  #expect(node: number, events: number): void {
    const before = this.#undelivered.get(node);
    if (before !== undefined) this.#undelivered.set(node, before + events);
  }

  async #watch(node: number, resourceVersion: string): Promise<void> {
    const { signal } = this.#closing;
    // A kubelet allows bookmarks too. Without them this watch cannot be padded, so the edge would hold its headers.
    const query = `watch=1&allowWatchBookmarks=true&resourceVersion=${resourceVersion}`;
    const path = `/api/v1/pods?${query}&fieldSelector=spec.nodeName%3Dnode-${node}`;
    const response = await this.#rig.fetch(path, { headers: { accept: PROTOBUF }, signal });
    if (!response.ok) return this.#fail(`watch: ${response.status} ${await response.text()}`);
    this.#undelivered.set(node, 0);
    const ended = (): void => {
      if (!signal.aborted) this.#fail('a watch ended early');
    };
    this.#receive(node, response.body!).then(ended, ended);
  }

  async #receive(node: number, body: ReadableStream<Uint8Array>): Promise<void> {
    const uids = new TextSearch(UID_PREFIX);
    for await (const chunk of body) {
      const events = uids.next(chunk).length;
      this.events += events;
      this.#expect(node, -events);
    }
  }
}
