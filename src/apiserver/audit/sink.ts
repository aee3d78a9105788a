import { stringifyJson } from '../../machinery/codec/json/json.ts';
import type { StatusError } from '../../machinery/status/status.ts';
import { logLimited, logPlatformError } from '../../protocol/platform-errors.ts';
import { within } from '../../protocol/within.ts';
import { isolateMemory } from '../../util/memory-budget.ts';
import { Settlement } from '../../util/settled-elsewhere.ts';
import { shutdown } from '../../util/shutdown.ts';
import type { AuditEvent } from './event.ts';

/** Where finished events go, as their JSON texts. Rejects when they were not taken. */
export interface AuditBackend {
  /** Upstream's name of it, in metrics. */
  name: 'log' | 'webhook';
  /** Absent: JSON. */
  encode?(event: AuditEvent): string;
  send(events: readonly string[]): Promise<void>;
}

/** A blocking sink returns whether the request may proceed, or the error to fail it with. */
export type EventWriter =
  { write(event: AuditEvent): void } | { write(event: AuditEvent): Promise<boolean | StatusError> };

/** How events are put together. */
export interface Batching {
  /** Events that wait at most; what comes on top is dropped and counted. */
  bufferSize: number;
  /** Events that are sent together at most. */
  maxSize: number;
  /** How long events gather before they are sent together, where fewer than `maxSize` do. */
  maxWaitMilliseconds: number;
  /** Pause before the second try for one batch; each later one is four times as long. */
  initialBackoffMilliseconds: number;
}

/** Batches for a log beside this server. */
export const LOG_BATCHING: Batching = {
  bufferSize: 10_000,
  maxSize: 10_000,
  maxWaitMilliseconds: 50,
  initialBackoffMilliseconds: 50,
};

/** `waitUntil` lasts 30 s: a third each for gathering, delivery and the hand-over to the durable queue. */
export const PHASE_MS = 10_000;
/** Time for delivery where there is no queue to fall back on. */
const UNQUEUED_DELIVERY_MS = 600_000;
/** After a failed delivery, batches go straight to the queue for this long. */
const BYPASS_MS = 60_000;
const MAX_BATCH_BYTES = 1 << 20;
const MAX_BUFFER_BYTES = 16 << 20;
const SHARED_BYTES = { least: 256 << 10, most: 4 << 20 };
/** Tries for one batch. */
export const TRIES = 3;

/** What the sink needs of the runtime. */
export interface SinkRuntime {
  now(): number;
  sleep(ms: number): Promise<void>;
  /** Keeps work going when the request that does it is over. */
  keep(work: Promise<void>): void;
  /** Stores events durably for later delivery; absent where there is no such queue. */
  enqueue?: ((events: readonly string[]) => Promise<void>) | undefined;
  /** Whether other clusters need the isolate's memory too. */
  sharesMemory?: boolean;
}

/** Whether a sink in which `bytes` wait must drop further events, because its backend is slow. */
export function exceedsShare({ sharesMemory }: SinkRuntime, bytes: number): boolean {
  if (!sharesMemory || bytes < SHARED_BYTES.least) return false;
  return bytes >= SHARED_BYTES.most || isolateMemory.usage.reserved > isolateMemory.limit / 4;
}

/** Told how many events were lost, and by what: upstream's name of a backend, or `buffered` where the buffer was full. */
export interface SinkCounts {
  auditErrors(plugin: string, count: number): void;
  /** An event went to the Worker's log, which is billed by size. */
  auditLogged?(bytes: number): void;
}

interface Batch {
  events: string[];
  bytes: number;
  /** A batch still unfinished by then was cancelled with its request. */
  overdueAt: number;
  /** Direct delivery has been given up. */
  abandoned: boolean;
  full: Settlement;
  done: Settlement;
}

/**
 * Sends an isolate's events to one backend in batches, in order. Each batch runs under the `waitUntil` of the request that
 * opened it, and goes to the durable queue if it is not delivered in time. Requests never wait; losses are counted.
 */
export class AuditSink {
  readonly #backend: AuditBackend;
  readonly #batching: Batching;
  readonly #runtime: SinkRuntime;
  readonly #counts: SinkCounts;
  /** Unfinished batches, oldest first. */
  readonly #batches: Batch[] = [];
  #open: Batch | undefined;
  #size = 0;
  #bytes = 0;
  readonly #memory = isolateMemory.charge(0);
  #bypassUntil = 0;

  constructor(backend: AuditBackend, batching: Batching, runtime: SinkRuntime, counts: SinkCounts) {
    this.#backend = backend;
    this.#batching = batching;
    this.#runtime = runtime;
    this.#counts = counts;
  }

  write(event: AuditEvent): void {
    this.#recoverOverdue();
    const isFull = this.#size >= this.#batching.bufferSize || this.#bytes >= MAX_BUFFER_BYTES;
    if (isFull || exceedsShare(this.#runtime, this.#bytes)) {
      this.#counts.auditErrors('buffered', 1);
      return;
    }
    const text = (this.#backend.encode ?? stringifyJson)(event);
    this.#open ??= this.#begin();
    const batch = this.#open;
    batch.events.push(text);
    batch.bytes += text.length;
    this.#size++;
    this.#bytes += text.length;
    this.#memory.resize(this.#bytes);
    if (batch.events.length >= this.#batching.maxSize || batch.bytes >= MAX_BATCH_BYTES) this.#close(batch);
  }

  #begin(): Batch {
    const { now, keep, enqueue } = this.#runtime;
    const { maxWaitMilliseconds: wait } = this.#batching;
    const [gatherMs, deliveryMs] = enqueue ? [Math.min(wait, PHASE_MS), PHASE_MS] : [wait, UNQUEUED_DELIVERY_MS];
    const overdueAt = now() + gatherMs + deliveryMs + PHASE_MS;
    const batch: Batch = {
      events: [],
      bytes: 0,
      overdueAt,
      abandoned: false,
      full: new Settlement(),
      done: new Settlement(),
    };
    this.#batches.push(batch);
    const unregister = shutdown.onFlush(() => {
      this.#close(batch);
      return batch.done.wait();
    });
    keep(this.#run(batch, gatherMs, deliveryMs).finally(unregister));
    return batch;
  }

  #close(batch: Batch): void {
    if (this.#open === batch) this.#open = undefined;
    batch.full.resolve();
  }

  async #run(batch: Batch, gatherMs: number, deliveryMs: number): Promise<void> {
    const { now, sleep, enqueue } = this.#runtime;
    await Promise.race([batch.full.wait(), sleep(gatherMs)]);
    this.#close(batch);
    if (now() < this.#bypassUntil) return this.#handOver(batch);
    try {
      await within(deliveryMs, this.#deliver(batch));
      if (!batch.abandoned) this.#finish(batch);
    } catch (error) {
      logPlatformError(`audit ${this.#backend.name}`, error);
      if (enqueue) this.#bypassUntil = now() + BYPASS_MS;
      await this.#handOver(batch);
    }
  }

  async #deliver(batch: Batch): Promise<void> {
    await this.#batches[this.#batches.indexOf(batch) - 1]?.done.wait();
    for (let attempt = 0; !batch.abandoned; attempt++) {
      try {
        return await this.#backend.send(batch.events);
      } catch (error) {
        if (attempt + 1 === TRIES) throw error;
        await this.#runtime.sleep(this.#batching.initialBackoffMilliseconds * 4 ** attempt);
      }
    }
  }

  /** Queues a batch, or counts it as lost. */
  async #handOver(batch: Batch): Promise<void> {
    batch.abandoned = true;
    const queued = await this.#runtime.enqueue?.(batch.events).then(
      () => true,
      (error: unknown) => logPlatformError('audit queue', error),
    );
    if (!this.#finish(batch) || queued) return;
    this.#bypassUntil = 0;
    logLimited('audit', `${batch.events.length} audit events were lost (${this.#backend.name})`);
    this.#counts.auditErrors(this.#backend.name, batch.events.length);
  }

  /** False if the batch was finished already. */
  #finish(batch: Batch): boolean {
    const at = this.#batches.indexOf(batch);
    if (at < 0) return false;
    this.#batches.splice(at, 1);
    this.#size -= batch.events.length;
    this.#bytes -= batch.bytes;
    this.#memory.resize(this.#bytes);
    batch.done.resolve();
    return true;
  }

  #recoverOverdue(): void {
    const now = this.#runtime.now();
    for (const batch of this.#batches) {
      if (now < batch.overdueAt) return;
      batch.overdueAt = now + PHASE_MS;
      this.#close(batch);
      this.#runtime.keep(this.#handOver(batch));
    }
  }
}
