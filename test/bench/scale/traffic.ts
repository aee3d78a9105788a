/** HTTP/2 clients of one cluster that retry as client-go does, and time their calls. */

import { once } from 'node:events';
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { KubeObject } from '../../../src/machinery/api/object.ts';
import { ISOLATE_HEADER } from '../../edge/rig/platform/request.ts';
import type { Rig } from '../../edge/rig/rig.ts';
import { failures } from './report.ts';

export interface Caller {
  token: string;
  isolate: number;
  signal: AbortSignal;
}

export type Listener = (type: string, object: KubeObject) => void;

const ATTEMPTS = 10;
/** An informer restarts its watch after this time, plus up to as much again. */
const WATCH_SECONDS = 300;
const WATCH_LIST = 'sendInitialEvents=true&resourceVersionMatch=NotOlderThan';

/** Whether a busy Raft group may delay the call, so that it shares a log entry with another. */
const mayBeHeld = (method: string, path: string): boolean =>
  method !== 'GET' && (path.includes('/leases') || path.endsWith('/events') || path.endsWith('/status'));

export class Traffic {
  /** By kind of call, retries included. The calls that are never held also count in their own kind. */
  readonly latencies = new Map<string, number[]>();
  /** Retries by their cause, and the watches that were opened. */
  readonly counts = new Map<string, number>();
  readonly watches = { wanted: 0, open: 0 };
  readonly speed: number;
  readonly #rig: Rig;
  readonly #base: string;
  readonly #sessions = new Map<number, ClientHttp2Session>();
  readonly #waiting: (() => void)[] = [];
  #freeSlots: number;

  constructor(rig: Rig, cluster: string, { speed, opening }: { speed: number; opening: number }) {
    [this.#rig, this.#base, this.speed, this.#freeSlots] = [rig, `/clusters/${cluster}`, speed, opening];
  }

  close(): void {
    for (const session of this.#sessions.values()) session.destroy();
  }

  time(kind: string, startedAt: number): void {
    if (!this.latencies.has(kind)) this.latencies.set(kind, []);
    this.latencies.get(kind)!.push(performance.now() - startedAt);
  }

  /** Undefined for 404 and 409. Other errors throw, after retries where client-go or its caller would make them. */
  async call(caller: Caller, method: string, path: string, body?: object): Promise<KubeObject | undefined> {
    const startedAt = performance.now();
    for (let attempt = 1; ; attempt++) {
      const { status, stream } = await this.#send(caller, method, path, body);
      const response = await text(stream).catch(() => undefined);
      if (response !== undefined && (status < 300 || status === 404 || status === 409)) {
        this.time(path.includes('/leases') ? 'lease calls' : 'other calls', startedAt);
        if (!mayBeHeld(method, path)) this.time('calls that are never held', startedAt);
        return status < 300 ? JSON.parse(response) : undefined;
      }
      if (attempt === ATTEMPTS || (status >= 400 && status < 500 && status !== 429))
        throw new Error(`${method} ${path}: ${status} ${response}`);
      this.#count(`calls retried after ${status}`);
      await sleep(1000, undefined, { signal: caller.signal });
    }
  }

  /** Runs until the caller's signal aborts. `path` ends with `?` or `&`. A `RESET` precedes each list. */
  async inform(caller: Caller, path: string, listener: Listener = () => undefined): Promise<void> {
    const cursor = { version: '' };
    this.watches.wanted++;
    try {
      // The first watch ends at any point of its time, as in a cluster that has run for a while.
      for (let [errors, length] = [0, 1.5 * Math.random()]; ; length = 1 + Math.random()) {
        const seconds = Math.ceil((length * WATCH_SECONDS) / this.speed);
        const status = await this.#watch(caller, `${path}timeoutSeconds=${seconds}`, cursor, listener);
        errors = status === 200 ? 0 : errors + 1;
        if (errors === 0) continue;
        this.#count(`watches retried after ${status}`);
        await sleep(Math.min(400 * 2 ** errors, 30_000) * (1 + Math.random()), undefined, { signal: caller.signal });
      }
    } finally {
      this.watches.wanted--;
    }
  }

  async #watch(caller: Caller, path: string, cursor: { version: string }, listener: Listener): Promise<number> {
    let isListing = cursor.version === '';
    const start = isListing ? WATCH_LIST : `resourceVersion=${cursor.version}`;
    const { status, stream } = await this.#inSlot(() =>
      this.#send(caller, 'GET', `${path}&watch=1&allowWatchBookmarks=true&${start}`),
    );
    if (status !== 200)
      return text(stream).then(
        () => status,
        () => status,
      );
    this.#count(isListing ? 'watches that listed' : 'watches that resumed');
    if (isListing) listener('RESET', { metadata: {} });
    let outcome = status;
    this.watches.open++;
    const lines = createInterface(stream).on('error', () => undefined);
    lines.on('line', (line) => {
      // The rest of a stream that was cut off.
      if (stream.readableEnded) return;
      const { type, object } = JSON.parse(line);
      if (type === 'ERROR') [outcome, cursor.version] = [object.code, ''];
      else if (type === 'BOOKMARK') isListing = false;
      else listener(type, object);
      if (type !== 'ERROR' && !isListing) cursor.version = object.metadata.resourceVersion;
    });
    if (!stream.destroyed) await new Promise((resolve) => stream.once('close', resolve));
    this.watches.open--;
    return outcome;
  }

  async #inSlot<T>(work: () => Promise<T>): Promise<T> {
    if (this.#freeSlots-- <= 0) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    return work().finally(() => {
      this.#freeSlots++;
      this.#waiting.shift()?.();
    });
  }

  async #send(
    { token, isolate, signal }: Caller,
    method: string,
    path: string,
    body?: object,
  ): Promise<{ status: number; stream: ClientHttp2Stream }> {
    signal.throwIfAborted();
    const payload = body && JSON.stringify(body);
    const headers = {
      ':method': method,
      ':path': this.#base + path,
      authorization: `Bearer ${token}`,
      'user-agent': 'kubelet',
      [ISOLATE_HEADER]: isolate,
      ...(payload && {
        'content-type': method === 'PATCH' ? 'application/strategic-merge-patch+json' : 'application/json',
        'content-length': Buffer.byteLength(payload),
      }),
    };
    const stream = this.#sessionOf(isolate).request(headers, { signal, endStream: payload === undefined });
    stream.on('error', () => undefined).end(payload);
    const [response] = await once(stream, 'response').catch(() => [{ ':status': 502 }]);
    signal.throwIfAborted();
    return { status: response[':status'], stream };
  }

  #sessionOf(isolate: number): ClientHttp2Session {
    const known = this.#sessions.get(isolate);
    if (known !== undefined && !known.closed && !known.destroyed) return known;
    const session = connect(this.#rig.url, { ca: this.#rig.ca, maxSessionMemory: 1000 });
    session.on('error', (error) => this.#count(`connections lost: ${error.message}`));
    this.#sessions.set(isolate, session);
    return session;
  }

  #count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }
}

/** An error of the work fails the run, unless its caller was stopped. */
export function inBackground({ signal }: Caller, work: Promise<unknown>): void {
  work.catch((error: Error) => signal.aborted || failures.push(error.message));
}
