/**
 * Cloudflare lets a Worker request, or a Durable Object, wait for the headers of six responses at a time, and queues
 * further calls unseen. Queueing them here tells a call when it starts, so that its timeout does not include the wait.
 * https://developers.cloudflare.com/workers/platform/limits/#simultaneous-open-connections
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import {
  CANCELED,
  type Connections,
  DEADLINE,
  type Outbound,
  OutboundError,
  type OutboundRequest,
  type Turn,
} from './types.ts';

const CONNECTIONS = 6;
const MAX_REMEMBERED = 256;

interface Waiter {
  url: string;
  /** Has waited as long as its timeout. */
  isOverdue: boolean;
  start(): void;
  fail(reason: string): void;
}

export class ConnectionQueue implements Connections {
  readonly #reserved: number;
  readonly #running: string[] = [];
  readonly #waiting = new Set<Waiter>();
  /** URLs whose last call timed out. */
  readonly #hanging = new Set<string>();

  /** `reserved` connections are only for URLs that have no call running and did not time out last time. */
  constructor(reserved: number = 0) {
    this.#reserved = reserved;
  }

  /** Rejects when the request is canceled, or has waited out its timeout for a peer that is known to hang. */
  turn(request: OutboundRequest): Promise<Turn> {
    const { url, signal, timeoutMilliseconds } = request;
    return new Promise((resolve, reject) => {
      let timer: ReturnType<typeof setTimeout> | undefined;
      const cancel = (): void => waiter.fail(CANCELED);
      const leave = (): void => {
        this.#waiting.delete(waiter);
        if (timer !== undefined) clearTimeout(timer);
        signal?.removeEventListener('abort', cancel);
      };
      const waiter: Waiter = {
        url,
        isOverdue: false,
        start: () => {
          leave();
          resolve(this.#start(url));
        },
        fail: (reason) => {
          leave();
          reject(new OutboundError(request, reason));
        },
      };
      if (signal?.aborted) return cancel();
      if (this.#mayStart(url)) return waiter.start();
      this.#waiting.add(waiter);
      signal?.addEventListener('abort', cancel);
      if (!timeoutMilliseconds) return;
      timer = setTimeout(() => {
        waiter.isOverdue = true;
        this.#advance();
      }, timeoutMilliseconds);
    });
  }

  #isSuspect(url: string): boolean {
    return this.#hanging.has(url) || this.#running.includes(url);
  }

  #mayStart(url: string): boolean {
    return this.#running.length < CONNECTIONS - (this.#isSuspect(url) ? this.#reserved : 0);
  }

  #start(url: string): Turn {
    this.#running.push(url);
    let isRunning = true;
    return {
      release: () => {
        if (isRunning) this.#running.splice(this.#running.indexOf(url), 1);
        isRunning = false;
        this.#advance();
      },
      report: (timedOut) => {
        this.#hanging.delete(url);
        if (timedOut) this.#hanging.add(url);
        if (this.#hanging.size > MAX_REMEMBERED) this.#hanging.delete(this.#hanging.values().next().value!);
      },
    };
  }

  #advance(): void {
    for (const waiter of this.#waiting) {
      if (waiter.isOverdue && this.#hanging.has(waiter.url)) waiter.fail(DEADLINE);
      else if (!this.#isSuspect(waiter.url) && this.#mayStart(waiter.url)) waiter.start();
    }
    for (const waiter of this.#waiting) if (this.#mayStart(waiter.url)) waiter.start();
  }
}

const objectQueue = new AsyncLocalStorage<ConnectionQueue>();
const requestQueues = new WeakMap<AbortSignal, ConnectionQueue>();

/** For a Durable Object: all calls that `work` causes share its queue. */
export const withQueue = <T>(queue: ConnectionQueue, work: () => T): T => objectQueue.run(queue, work);

/** Outside an object, calls with one signal are those of one request, and a call without any runs alone. */
export function queueOf({ connections, signal }: OutboundRequest): Connections | undefined {
  const shared = objectQueue.getStore() ?? connections;
  if (shared !== undefined || signal === undefined) return shared;
  if (!requestQueues.has(signal)) requestQueues.set(signal, new ConnectionQueue());
  return requestQueues.get(signal);
}

/** For calls of one request that share no signal. */
export function queuedOutbound(outbound: Outbound): Outbound {
  const connections = new ConnectionQueue();
  return (request) => outbound({ ...request, connections });
}
