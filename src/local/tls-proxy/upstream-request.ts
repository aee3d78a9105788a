import type { Readable, Writable } from 'node:stream';
import type { RequestHead } from './request-head.ts';
import type { UpstreamPool } from './upstream.ts';
import type { Exchange, ResponseSink } from './upstream-types.ts';

/** Bodies up to this size go upstream in one piece with their head; the API's own limit is 3 MiB. */
const MAX_HELD_BYTES = 4 * 1024 * 1024;
/** No bodies are held back while all together take so much. */
const MAX_HELD_BYTES_ALTOGETHER = 128 * 1024 * 1024;
/** A body that is not complete when nothing came of it for so long is passed on as it comes. */
const MAX_HELD_MS = 50;

/**
 * A request on its way to the Worker. It is held until its body is complete (or large, or slow): workerd closes the
 * connection when it answers before the body has arrived, and a write that meets the close would lose the answer.
 */
export class UpstreamRequest implements Exchange {
  readonly #pool: UpstreamPool;
  readonly #head: RequestHead;
  readonly #source: Readable;
  readonly #sink: ResponseSink;
  #exchange: Exchange | undefined;
  /** Set once the body is streamed. */
  #upload: Writable | undefined;
  #held: Buffer[] = [];
  #heldBytes = 0;
  #timer: NodeJS.Timeout | undefined;
  #aborted = false;

  constructor(pool: UpstreamPool, head: RequestHead, source: Readable, sink: ResponseSink) {
    this.#pool = pool;
    this.#head = head;
    this.#source = source;
    this.#sink = sink;
    source.on('data', (bytes: Buffer) => this.#data(bytes));
    source.on('end', () => this.#end());
    // An application may respond to the head alone, or to each part of a body, so its time is never extended.
    if (head.forApplication) this.#timer = setTimeout(() => this.#stream(), MAX_HELD_MS);
  }

  pause(): void {
    this.#exchange?.pause();
  }

  resume(): void {
    this.#exchange?.resume();
  }

  abort(): void {
    this.#aborted = true;
    this.#release();
    this.#exchange?.abort();
  }

  #data(bytes: Buffer): void {
    if (this.#aborted) return;
    if (this.#upload) {
      if (!this.#upload.write(bytes)) this.#source.pause();
      return;
    }
    this.#held.push(bytes);
    this.#heldBytes += bytes.length;
    this.#pool.heldBytes += bytes.length;
    if (!this.#head.forApplication)
      this.#timer = this.#timer?.refresh() ?? setTimeout(() => this.#stream(), MAX_HELD_MS);
    if (this.#heldBytes > MAX_HELD_BYTES || this.#pool.heldBytes > MAX_HELD_BYTES_ALTOGETHER) this.#stream();
  }

  #end(): void {
    if (this.#aborted) return;
    if (this.#upload) {
      this.#upload.end();
      return;
    }
    const body = this.#release();
    const isRead = body.length === 0 && ['GET', 'HEAD'].includes(this.#head.method);
    const head = isRead ? this.#head : this.#framed('content-length', String(body.length));
    this.#exchange = this.#pool.send(head, body, this.#sink);
  }

  #stream(): void {
    const exchange = this.#pool.open(this.#framed('transfer-encoding', 'chunked'), 'body', this.#sink);
    this.#exchange = exchange;
    this.#upload = exchange.request.on('drain', () => this.#source.resume());
    this.#upload.write(this.#release());
  }

  /** Adds a framing header unless the client declared a length, which Node's parsers enforce. */
  #framed(name: string, value: string): RequestHead {
    const { fields } = this.#head;
    if (fields.some((field) => field.name === 'content-length')) return this.#head;
    return { ...this.#head, fields: [...fields, { name, value }] };
  }

  #release(): Buffer {
    clearTimeout(this.#timer);
    this.#pool.heldBytes -= this.#heldBytes;
    this.#heldBytes = 0;
    return Buffer.concat(this.#held.splice(0));
  }
}
