/** Moves events from a keyspace stream to the client, with backpressure, bookmarks and a time limit. */

import { PADDING_MS } from '../../../protocol/edge.ts';
import type { WatchEvent, WatchStream } from '../../../protocol/storage/keyspace.ts';
import { settledElsewhere } from '../../../util/settled-elsewhere.ts';
import { shutdown } from '../../../util/shutdown.ts';
import { type WatchLease, watchQuota } from '../../../util/watch-quota.ts';
import { gzipStreamResponse } from '../../request/compression.ts';
import { FILLER, type Padding } from '../../request/padding.ts';
import { Encoded } from './encoded-events.ts';
import type { WatchEncoder } from './encoder.ts';
import { WatchOutput } from './output.ts';
import {
  GzipTransport,
  HttpTransport,
  StoredGzipTransport,
  type WatchTransport,
  WebSocketTransport,
} from './transports.ts';

/** Milliseconds between bookmarks of a watch that asked for them, as upstream's watch cache sends them. */
const BOOKMARK_MS = 60_000;
/** Upstream's last bookmark comes this long before the timeout, so a shorter watch gets none. */
const LAST_BOOKMARK_MS = 2_000;
/** Milliseconds between questions how far a stream is that is about to end. */
const PROGRESS_MS = 50;

export interface PumpOptions {
  stream: WatchStream;
  encoder: WatchEncoder;
  timeoutMs: number;
  /** Aborted when the client leaves. */
  signal: AbortSignal;
  lease: WatchLease;
  countEvents: ((count: number) => void) | undefined;
  ended: () => void;
}

export interface StreamOptions {
  compress?: boolean;
  /** Not for a stream that is compressed. With `bookmark`, bookmarks are its padding. */
  padding?: Padding | 'bookmark' | undefined;
}

export class WatchPump {
  readonly #options: PumpOptions;
  #transport: WatchTransport | undefined;
  #output: WatchOutput | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #done = false;
  #padding: StreamOptions['padding'];
  #lastSent: 'nothing' | 'padding' | 'event' = 'nothing';
  #last: number | undefined;
  /** Cancels the watches that decide when this one ends. */
  #conditions: AbortController | undefined;
  #unregister: (() => void) | undefined;
  readonly #end = this.#stop.bind(this);

  constructor(options: PumpOptions) {
    this.#options = options;
  }

  toStream(contentType: string, { compress = false, padding }: StreamOptions = {}): Response {
    const { readable, writable } = new IdentityTransformStream();
    const Transport = compress ? GzipTransport : padding === 'gzip' ? StoredGzipTransport : HttpTransport;
    this.#padding = padding;
    this.#run(new Transport(writable));
    const headers = { 'Content-Type': contentType };
    return compress || padding === 'gzip' ? gzipStreamResponse(readable, headers) : new Response(readable, { headers });
  }

  toWebSocket(text: boolean, protocol: string | undefined): Response {
    const { 0: client, 1: server } = new WebSocketPair();
    server.accept();
    server.addEventListener('close', () => this.#disconnected());
    server.addEventListener('error', () => this.#disconnected());
    this.#run(new WebSocketTransport(server, text));
    const headers = { ...(protocol !== undefined && { 'Sec-WebSocket-Protocol': protocol }) };
    return new Response(null, { status: 101, webSocket: client, headers });
  }

  /** Ends the watch once the client has everything up to the revision that `find` resolves with, or at once without one. */
  endAt(find: (signal: AbortSignal) => Promise<number | undefined>): void {
    this.#conditions ??= new AbortController();
    find(this.#conditions.signal).then(
      (revision) => {
        this.#last = revision;
        if (revision === undefined) this.#stop();
        else this.#options.stream.progress();
      },
      () => this.#stop(),
    );
  }

  /** Ends the watch as soon as `wait` settles. */
  endOn(wait: (signal: AbortSignal) => Promise<void>): void {
    this.#conditions ??= new AbortController();
    const stop = () => this.#stop();
    wait(this.#conditions.signal).then(stop, stop);
  }

  #run(transport: WatchTransport): void {
    const { signal, timeoutMs, encoder, stream } = this.#options;
    this.#transport = transport;
    // Otherwise the initial events come first, if there are any.
    if (encoder.isSynced) this.#pad();
    if (this.#padding === 'bookmark' && encoder.isSynced && this.#lastSent === 'nothing') stream.progress();
    this.#schedule(timeoutMs);
    this.#unregister = shutdown.onEndWatches(this.#end);
    // Not by way of the stream: what another request has woken goes on no more once this one is cut off.
    signal.addEventListener('abort', () => this.#disconnected());
    this.#stopWhenPreempted();
    if (signal.aborted) this.#stop();
    this.#pump([]);
  }

  /** Forwards the events and asks for more. A loop in an async function would take more memory for each idle watch. */
  #pump(events: WatchEvent[] | undefined): void {
    try {
      const written = events?.length === 0 ? undefined : this.#forward(events);
      if (written !== undefined) written.then(this.#pump.bind(this, []), this.#end);
      else if (this.#done || this.#isOver()) this.#stop();
      else this.#options.stream.next().then(this.#pump.bind(this), this.#end);
    } catch {
      // The client or the replica is gone; a client resumes from its last revision.
      this.#stop();
    }
  }

  #stopWhenPreempted(): void {
    const { lease } = this.#options;
    const { promise, resolve } = settledElsewhere();
    void promise.then(this.#end);
    if (lease.isPreempted) resolve();
    else lease.onPreempted = resolve;
  }

  async #closeTransport(): Promise<void> {
    try {
      await this.#output?.written;
      this.#transport?.close();
    } catch {
      this.#transport?.abort();
    }
  }

  #forward(events: WatchEvent[] | undefined): Promise<void> | undefined {
    if (events === undefined) this.#stop();
    else if (!this.#done) {
      this.#send(this.#options.encoder.encode(this.#upToLast(events)));
      if (this.#lastSent === 'nothing') this.#pad();
    }
    return this.#output?.written;
  }

  /** Later events were written under a definition that this watch does not know, so it could select or prune them wrongly. */
  #upToLast(events: WatchEvent[]): WatchEvent[] {
    const last = this.#last;
    if (last === undefined || !this.#options.encoder.isSynced) return events;
    const end = events.findIndex((event) =>
      'record' in event ? event.record.modRevision > last : event.type === 'progress' && event.revision > last,
    );
    return end < 0 ? events : [...events.slice(0, end), { type: 'progress', revision: last }];
  }

  #send(parts: readonly Encoded[]): void {
    if (parts.length === 0) return;
    this.#lastSent = 'event';
    for (const { events } of parts) if (events > 0) this.#options.countEvents?.(events);
    if (this.#output?.append(parts)) return;
    const output = new WatchOutput(this.#transport!, parts);
    this.#output = output;
    output.written.then(
      () => {
        if (this.#output === output) this.#output = undefined;
      },
      () => this.#stop(),
    );
  }

  #pad(): void {
    if (this.#padding === undefined || this.#output !== undefined) return;
    if (this.#padding === 'bookmark') this.#send(this.#options.encoder.paddingBookmark());
    else {
      this.#send([new Encoded(FILLER[this.#padding], 0)]);
      this.#lastSent = 'padding';
    }
  }

  /** One timer serves bookmarks, padding, the lease and the time limit. */
  #schedule(remainingMs: number): void {
    const tickMs = this.#padding === undefined || this.#options.encoder.hasBookmarks ? BOOKMARK_MS : PADDING_MS;
    this.#timer = setTimeout(() => this.#tick(remainingMs - tickMs), Math.min(remainingMs, tickMs));
  }

  #tick(remainingMs: number): void {
    const { encoder, lease, timeoutMs } = this.#options;
    // A watch also ends with a bookmark, from which its client resumes; a short one only if it has advanced.
    const isDue = timeoutMs >= BOOKMARK_MS || (timeoutMs > LAST_BOOKMARK_MS && encoder.hasAdvanced);
    if (isDue && this.#output === undefined) this.#send(encoder.bookmark());
    watchQuota.renew(lease, lease.bytes);
    if (remainingMs > 0) {
      this.#pad();
      this.#schedule(remainingMs);
    } else this.#stop();
  }

  /** Whether the last revision has been reached; asks again in a while how far the stream is where it has not. */
  #isOver(): boolean {
    if (this.#last === undefined) return false;
    if (this.#options.encoder.revision >= this.#last) return true;
    setTimeout(() => this.#options.stream.progress(), PROGRESS_MS);
    return false;
  }

  #disconnected(): void {
    this.#output?.drop(new Error('the client closed its watch'));
    this.#stop();
  }

  /** Takes no more events; those being written still go out. Idempotent. */
  #stop(): void {
    if (this.#done) return;
    this.#done = true;
    const { stream, lease, ended, encoder, signal, timeoutMs } = this.#options;
    // A client that parses lines would stumble over spaces at the end.
    const endsWithSpace = this.#padding === 'space' && this.#lastSent === 'padding';
    if (endsWithSpace && timeoutMs > LAST_BOOKMARK_MS && !signal.aborted) this.#send(encoder.paddingBookmark());
    clearTimeout(this.#timer);
    watchQuota.renew(lease, 0);
    stream.close();
    this.#conditions?.abort();
    this.#unregister?.();
    ended();
    void this.#closeTransport();
  }
}
