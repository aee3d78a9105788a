/** Sends a document that is encoded piece by piece: cached if it is small enough, otherwise streamed. */

import { concatBytes } from '../../../util/bytes.ts';
import { isolateMemory, type Reservation } from '../../../util/memory-budget.ts';
import { bufferedResponse } from '../../request/buffered-response.ts';
import { GZIP_THRESHOLD, gzipInit } from '../../request/compression.ts';
import { GzipSource } from '../../request/gzip-source.ts';
import { type BodySource, StreamedResponse } from '../../request/streamed-response.ts';

const CHUNK_BYTES = 128 << 10;
/** Enough for the built-in API, and with gzip for a full policy size of CRDs. A larger body is built for each request. */
const MAX_CACHED = 6 << 20;
/** The start of the body, and what the encoder holds. */
const WORK_BYTES = 2 * MAX_CACHED + (4 << 20);

export interface Bodies {
  get(key: string): Uint8Array | undefined;
  set(key: string, body: Uint8Array): void;
}

export interface Representation {
  bodies: Bodies;
  contentType: string;
  mayCompress: boolean;
  pieces(): Iterable<Uint8Array>;
}

class PieceSource implements BodySource {
  bytes = 0;
  #pieces: Iterator<Uint8Array> | undefined;
  #rest: Uint8Array = new Uint8Array();

  constructor(pieces: Iterable<Uint8Array>) {
    this.#pieces = pieces[Symbol.iterator]();
    this.#rest = this.#chunk();
  }

  /** Before the first read: whether the body is too short to compress. */
  get isShort(): boolean {
    return this.#rest.length < GZIP_THRESHOLD;
  }

  #chunk(): Uint8Array {
    const pieces: Uint8Array[] = [];
    for (let size = 0; size < CHUNK_BYTES; size += pieces.at(-1)!.length) {
      const next = this.#pieces!.next();
      if (next.done) break;
      pieces.push(next.value);
    }
    return pieces.length === 1 ? pieces[0]! : concatBytes(pieces);
  }

  async read(): Promise<Uint8Array | undefined> {
    if (this.#pieces === undefined) throw new Error('the client stopped reading while the server was short of memory');
    if (this.#rest.length === 0) this.#rest = this.#chunk();
    const chunk = this.#rest.slice(0, 2 * CHUNK_BYTES);
    this.#rest = this.#rest.subarray(chunk.length);
    this.bytes += chunk.length;
    return chunk.length === 0 ? undefined : chunk;
  }

  close(): void {
    this.#pieces = undefined;
    this.#rest = new Uint8Array();
  }
}

/** The chunks that were read already, then the rest. A stalled client loses both if others need the memory. */
function resumed(start: Uint8Array[], source: BodySource, memory: Reservation): BodySource {
  const drop = (): void => {
    start.length = 0;
    source.close();
  };
  let endStall = memory.stalled(drop);
  return {
    get bytes(): number {
      return source.bytes;
    },
    async read(): Promise<Uint8Array | undefined> {
      endStall();
      const chunk = start.shift() ?? (await source.read());
      memory.resize(WORK_BYTES);
      endStall = memory.stalled(drop);
      return chunk;
    },
    close(): void {
      drop();
      memory.release();
    },
  };
}

export async function documentResponse(
  { bodies, contentType, mayCompress, pieces }: Representation,
  headers: Headers,
  request: { method: string; signal?: AbortSignal },
): Promise<Response> {
  const keyOf = (gzip: boolean): string => (gzip ? `${contentType} gzip` : contentType);
  const initOf = (gzip: boolean): ResponseInit => (gzip ? gzipInit(headers) : { headers });
  const whole = (body: Uint8Array, gzip: boolean): Response =>
    bufferedResponse(body, initOf(gzip), request, bodies instanceof Map ? 'static' : 'page');
  const cached = (): Response | undefined => {
    const plain = bodies.get(keyOf(false));
    const gzip = mayCompress && (plain === undefined || plain.length >= GZIP_THRESHOLD);
    const body = gzip ? bodies.get(keyOf(true)) : plain;
    return body && whole(body, gzip);
  };
  const known = cached();
  if (known !== undefined) return known;

  const memory = await isolateMemory.reserve(WORK_BYTES, { kind: 'page', signal: request.signal });
  let isStreamed = false;
  try {
    const madeMeanwhile = cached();
    if (madeMeanwhile !== undefined) return madeMeanwhile;
    const plain = new PieceSource(pieces());
    const gzip = mayCompress && !plain.isShort;
    const source = gzip ? new GzipSource(plain) : plain;
    const start: Uint8Array[] = [];
    for (let size = 0; size <= MAX_CACHED; size += start.at(-1)!.length) {
      const chunk = await source.read();
      if (chunk === undefined) {
        const body = concatBytes(start);
        bodies.set(keyOf(gzip), body);
        return whole(body, gzip);
      }
      start.push(chunk);
    }
    if (request.method === 'HEAD') return new Response(null, initOf(gzip));
    isStreamed = true;
    const signal = request.signal ?? new AbortController().signal;
    return new StreamedResponse(resumed(start, source, memory), initOf(gzip), signal);
  } finally {
    if (!isStreamed) memory.release();
  }
}
