/**
 * What Cloudflare limits and bills together: one Worker request, or one instance of a Durable Object.
 * https://developers.cloudflare.com/workers/platform/limits/
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { EXCEEDED, type InvocationLimits } from '../model.ts';
import { exceededMemory } from './memory.ts';

export interface ContextHost {
  name: string;
  limits(): InvocationLimits;
  abort(message: string): void;
  chargeCpu?(ms: number): void;
  /** Only for objects. */
  chargeDuration?(ms: number): void;
  onMessage?(): void;
}

/** The rig freezes `Date.now`. */
export const realNow: () => number = Date.now;
/** Promise jobs without a sign of activity after which a turn counts as finished. */
const QUIET_JOBS = 32;

const storage = new AsyncLocalStorage<IoContext>();
const resolved = Promise.resolve();

export const currentContext = (): IoContext | undefined => storage.getStore();

export class IoContext {
  readonly host: ContextHost;
  /** When it last held nothing. Infinity while it does. */
  idleSince: number = realNow();
  #cpuMs = 0;
  #subrequests = 0;
  #connections = 0;
  /** Created on demand: an isolate has a context for each of its thousands of watches. */
  #queued: Set<() => void> | undefined;
  #holds = 0;
  #chargedUntil = 0;
  #jobsLeft = 0;
  #measuredAt = 0;
  #ended = false;

  constructor(host: ContextHost) {
    this.host = host;
  }

  run<T>(work: () => T): T {
    this.noteActivity();
    return storage.run(this, work);
  }

  /** Each request or message that reaches an object renews its allowances. */
  topUp(): void {
    this.#cpuMs = this.#subrequests = 0;
  }

  /**
   * Local workerd reports no CPU time. A chain of promise jobs runs beside the script's own and reads the clock, so it
   * measures until the turn ends and never includes a wait for I/O.
   */
  noteActivity(): void {
    const isMeasuring = this.#jobsLeft > 0;
    this.#jobsLeft = QUIET_JOBS;
    if (isMeasuring) return;
    this.#measuredAt = realNow();
    void resolved.then(this.#measure);
  }

  readonly #measure = (): void => {
    const ms = realNow() - this.#measuredAt;
    const isLast = --this.#jobsLeft === 0 && ms <= 0;
    if (ms > 0) {
      this.#jobsLeft = QUIET_JOBS;
      this.#cpuMs += ms;
      this.host.chargeCpu?.(ms);
    }
    if (ms > 0 || isLast) this.#check(Math.max(0, ms));
    if (!isLast) void resolved.then(this.#measure);
  };

  #check(spentMs: number): void {
    const { cpuMs, memoryBytes } = this.host.limits();
    const bytes = exceededMemory(memoryBytes, realNow(), spentMs);
    // A collection is the rig's work.
    this.#measuredAt = realNow();
    if (bytes !== undefined) this.#stop(`memory: ${bytes} bytes in its isolate, above ${memoryBytes}`);
    else if (this.#cpuMs > cpuMs) this.#stop(`CPU time: ${this.#cpuMs} ms, above ${cpuMs}`);
  }

  #stop(limit: string): void {
    if (this.#ended) return;
    this.#report(limit);
    this.end();
    this.host.abort('Worker exceeded resource limits.');
  }

  #report(limit: string): void {
    console.error(`${EXCEEDED}${this.host.name} exceeded ${limit}`);
  }

  /** Throws beyond the limit. */
  countSubrequest(): void {
    const { subrequests } = this.host.limits();
    if (++this.#subrequests <= subrequests) return;
    if (this.#subrequests === subrequests + 1) this.#report(`subrequests: more than ${subrequests}`);
    throw new Error('Too many subrequests.');
  }

  /** Queues while the limit of connections wait for their response headers. */
  async connect<T>(open: () => Promise<T>, signal?: AbortSignal | null): Promise<T> {
    if (this.#connections < this.host.limits().connections) this.#connections++;
    else await this.#turn(signal);
    try {
      return await open();
    } finally {
      const [next] = this.#queued ?? [];
      if (next === undefined) this.#connections--;
      else next();
    }
  }

  #turn(signal?: AbortSignal | null): Promise<void> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      this.#queued ??= new Set();
      const queued = this.#queued;
      const start = (): void => {
        queued.delete(start);
        resolve();
      };
      queued.add(start);
      signal?.addEventListener('abort', () => queued.delete(start) && reject(signal.reason));
    });
  }

  /**
   * An object is billed while anything keeps it from hibernating. Returns the function that releases it.
   * https://developers.cloudflare.com/durable-objects/concepts/durable-object-lifecycle/
   */
  hold(): () => void {
    if (this.#holds++ === 0) [this.#chargedUntil, this.idleSince] = [realNow(), Infinity];
    let isHeld = true;
    return () => {
      if (!isHeld) return;
      isHeld = false;
      if (this.#holds === 1) this.chargeDuration();
      if (--this.#holds === 0) this.idleSince = realNow();
    };
  }

  holdUntil<T>(promise: Promise<T>): Promise<T> {
    return this.host.chargeDuration ? promise.finally(this.hold()) : promise;
  }

  /** Brings the bill up to now. */
  chargeDuration(): void {
    const now = realNow();
    if (this.#holds > 0 && !this.#ended) this.host.chargeDuration?.(Math.max(0, now - this.#chargedUntil));
    this.#chargedUntil = now;
  }

  end(): void {
    this.chargeDuration();
    this.#ended = true;
    this.idleSince = -Infinity;
  }
}

/** Runs an outgoing call under the current context's limits. */
export async function subrequest<T>(
  call: () => Promise<T>,
  { connects = true, signal }: { connects?: boolean; signal?: AbortSignal | null | undefined } = {},
): Promise<T> {
  const context = currentContext();
  if (context === undefined) return call();
  context.countSubrequest();
  return context.holdUntil(connects ? context.connect(call, signal) : call());
}

export const signalOf = (input: RequestInfo | URL, init?: RequestInit): AbortSignal | null | undefined =>
  init?.signal ?? (input instanceof Request ? input.signal : undefined);
