import { once } from 'node:events';
import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from 'node:http2';
import { ISOLATE_HEADER } from '../platform/request.ts';
import type { Rig } from '../rig.ts';

/** The type and the name of an event are within this many bytes of its start. */
const HEAD_BYTES = 200;
const NEWLINE = 0x0a;

/** A JSON watch that reads nothing until {@link read} is called. */
export class ClientWatch {
  /** `TYPE name` of each complete event, without bookmarks. */
  readonly events: string[] = [];
  bookmarks = 0;
  readonly stream: ClientHttp2Stream;
  readonly status: number;
  readonly retryAfter: string | undefined;
  #head = '';

  constructor(stream: ClientHttp2Stream, status: number, retryAfter: string | undefined) {
    this.stream = stream;
    this.status = status;
    this.retryAfter = retryAfter;
  }

  read(): this {
    this.stream.on('data', (chunk: Buffer) => this.#scan(chunk));
    return this;
  }

  close(): void {
    this.stream.close(constants.NGHTTP2_CANCEL);
  }

  #scan(chunk: Buffer): void {
    for (let at = 0; at < chunk.length;) {
      const end = chunk.indexOf(NEWLINE, at);
      this.#head += chunk.toString(
        'latin1',
        at,
        Math.min(at + HEAD_BYTES - this.#head.length, end < 0 ? Infinity : end),
      );
      if (end < 0) return;
      const [, type, name] = /^ *{"type":"(\w+)"(?:.*?"name":"(.*?)")?/.exec(this.#head) ?? [];
      if (type === 'BOOKMARK') this.bookmarks++;
      else this.events.push(`${type} ${name}`);
      this.#head = '';
      at = end + 1;
    }
  }
}

/** Watches through the first Worker isolate, over one HTTP/2 connection. */
export class WatchClient {
  readonly #session: ClientHttp2Session;
  readonly #token: string;

  constructor(rig: Rig, token: string = rig.adminToken) {
    this.#token = token;
    this.#session = connect(rig.url, { ca: rig.ca, maxSessionMemory: 1_000 });
    this.#session.on('connect', () => this.#session.setLocalWindowSize(1 << 30));
  }

  async open(collection: string, query: string, more: Record<string, string> = {}): Promise<ClientWatch> {
    const headers = { ':path': `${collection}?watch=1&${query}`, authorization: `Bearer ${this.#token}` };
    // A reset shows in `stream.closed`.
    const stream = this.#session.request({ ...headers, ...more, [ISOLATE_HEADER]: '0' }).on('error', () => {});
    const [response] = await once(stream, 'response');
    return new ClientWatch(stream, response[':status'], response['retry-after']);
  }

  async openMany(count: number, collection: string, query: (index: number) => string): Promise<ClientWatch[]> {
    const watches: ClientWatch[] = [];
    while (watches.length < count) {
      const batch = { length: Math.min(25, count - watches.length) };
      watches.push(
        ...(await Promise.all(Array.from(batch, (_, i) => this.open(collection, query(watches.length + i))))),
      );
    }
    return watches;
  }

  close(): void {
    this.#session.destroy();
  }
}
