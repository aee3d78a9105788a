import {
  FutureRevisionError,
  OverloadedError,
  UnavailableError,
  type WatchEvent,
  type WatchRequest,
  type WatchStream,
} from '../../../src/protocol/storage/keyspace.ts';
import type { Sight, Watch } from '../../support/history/index.ts';
import { asked, type SimulatedClient } from './client.ts';
import { isRefusal } from './refusals.ts';

const decoder = new TextDecoder();
const RETRY_MS = 100;

/** What a watch is about. `from` undefined: the state first. `slow`: the reader takes its time. */
export interface Interest {
  prefix: string;
  color: string | undefined;
  from: number | undefined;
  slow: boolean;
}

/** One watch of a client and all that it was shown. As an informer does, it resumes where a request has ended. */
export class Watching {
  readonly seen: Sight[] = [];
  readonly client: SimulatedClient;
  readonly #name: string;
  readonly #interest: Interest;
  #isSlow: boolean;
  #stream: WatchStream | undefined;
  #request = new AbortController();
  /** Where it would resume; undefined until it has the whole state. */
  #position: number | undefined;
  /** Whether nothing more can come: its history is gone, or its state broke off. */
  over = false;
  /** All up to here has been shown. */
  through = 0;

  constructor(client: SimulatedClient, name: string, interest: Interest) {
    this.client = client;
    this.#name = name;
    this.#interest = interest;
    this.#position = interest.from;
    this.#isSlow = interest.slow;
  }

  get record(): Watch {
    const { prefix, color, from } = this.#interest;
    const start = from === undefined ? { type: 'initial' as const } : { type: 'after' as const, revision: from };
    const base = { name: this.#name, prefix, start, seen: this.seen };
    return color === undefined ? base : { ...base, label: ['color', color] };
  }

  /** Resolves when it is over. */
  async follow(): Promise<void> {
    const { world } = this.client;
    for (;;) {
      await this.#read().catch((error) => {
        const isAborted = error instanceof DOMException && this.#request.signal.aborted;
        if (!isAborted && !isRefusal(error, [UnavailableError, OverloadedError, FutureRevisionError])) throw error;
      });
      this.#request.abort();
      this.#stream = undefined;
      this.over ||= this.#position === undefined && this.seen.length > 0;
      if (this.over) return;
      world.count('watch: resumed');
      await this.client.sleep(world.between(0, RETRY_MS));
    }
  }

  /** Ends its present request, which may be the one that carries a shared stream. */
  interrupt(): void {
    this.client.world.after(0, this.client.actor(), () => this.#request.abort());
  }

  /** Asks to be told how far it is complete. A slow reader hurries from now on: it could not catch up otherwise. */
  progress(): void {
    this.#isSlow = false;
    this.client.world.after(0, this.client.actor(), () => this.#stream?.progress());
  }

  async #read(): Promise<void> {
    const { world, isolate } = this.client;
    const { prefix, color } = this.#interest;
    const start: WatchRequest['start'] =
      this.#position === undefined
        ? { type: 'initial', consistency: { type: 'linearizable' } }
        : { type: 'after', revision: this.#position };
    this.#request = new AbortController();
    const stream = await isolate.open().records.watch({ ...asked(prefix, color), start }, this.#request.signal);
    this.#stream = stream;
    for (let events = await stream.next(); events !== undefined; events = await stream.next()) {
      for (const event of events) this.#see(event);
      if (this.#isSlow) await this.client.sleep(world.between(0, 2_000));
    }
  }

  #see(event: WatchEvent): void {
    const { world } = this.client;
    world.tell(() => {
      const what = 'record' in event ? `${event.record.key}@${event.record.modRevision}` : event.revision;
      return `watch ${this.#name}: ${event.type} ${what}`;
    });
    if ('record' in event) {
      const { key, modRevision: revision, value } = event.record;
      this.seen.push({ type: event.type, key, revision, value: decoder.decode(value) });
      if (this.#position !== undefined) this.#position = revision;
      return;
    }
    const { type, revision } = event;
    if (type === 'future') throw new TypeError('a replica waits for what is asked of it');
    this.seen.push(type === 'progress' ? { type: 'bookmark', revision } : { type, revision });
    if (type === 'compacted') {
      world.count('watch: compacted');
      this.over = true;
      return;
    }
    this.through = Math.max(this.through, revision);
    this.#position = Math.max(this.#position ?? 0, revision);
  }
}
