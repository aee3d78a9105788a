/** Receives a request body under the isolate's memory budget. */
import { MAX_BODY_BYTES } from '../../machinery/codec/limits.ts';
import { requestEntityTooLarge } from '../../machinery/status/status.ts';
import { concatBytes } from '../../util/bytes.ts';
import { MemoryExhaustedError, type Reservation } from '../../util/memory-budget.ts';
import type { ClientRequest } from './client-request.ts';
import { endsOnce } from './ends-once.ts';
import { LARGE_BYTES, queueFor, reserveForBody } from './memory.ts';

/** While others wait for memory, an upload keeps its share only by sending this much within `PROGRESS_MS`. */
const PROGRESS_BYTES = 64 << 10;
const PROGRESS_MS = 4_000;

const tooLarge = (limit: number) => requestEntityTooLarge(`Request entity too large: limit is ${limit}`);

/** Throws 413 as soon as the body is known to exceed `limit`, and `MemoryExhaustedError`. */
export async function receiveBody(request: ClientRequest, limit = MAX_BODY_BYTES): Promise<Uint8Array> {
  const declared = Number(request.headers.get('content-length') ?? Number.NaN);
  if (declared > limit) throw tooLarge(limit);
  if (request.directBody === undefined && !(declared >= 0 && declared <= LARGE_BYTES))
    return new Upload(request, declared > 0 ? declared : limit).read(limit);
  const body = request.directBody?.bytes ?? new Uint8Array(await request.arrayBuffer());
  if (body.length > limit) throw tooLarge(limit);
  await reserveForBody(request, body);
  return body;
}

/** A body that is large or of unknown length. Most of it stays with the client until there is memory for it. */
class Upload {
  readonly #request: ClientRequest;
  readonly #expected: number;
  /** Undefined once the body is refused. The rest is then discarded, because many clients read no response while they send. */
  #chunks: Uint8Array[] | undefined = [];
  #reservation: Reservation | undefined;
  #release: (() => void) | undefined;
  #endStall: (() => void) | undefined;

  constructor(request: ClientRequest, expected: number) {
    this.#request = request;
    this.#expected = expected;
  }

  async read(limit: number): Promise<Uint8Array> {
    try {
      await this.#receive(limit);
      if (this.#chunks === undefined) throw new MemoryExhaustedError();
      const body = concatBytes(this.#chunks.splice(0));
      this.#endStall?.();
      this.#reservation?.resize(body.length);
      await reserveForBody(this.#request, body);
      this.#request.keepBody?.(body);
      return body;
    } finally {
      this.#release?.();
    }
  }

  async #receive(limit: number): Promise<void> {
    let [size, checkpoint] = [0, LARGE_BYTES];
    for await (const chunk of this.#request.body ?? []) {
      size += chunk.length;
      if (size > limit) throw tooLarge(limit);
      // A short read is a view that would keep a larger buffer alive.
      this.#chunks?.push(chunk.length < chunk.buffer.byteLength ? chunk.slice() : chunk);
      if (size <= checkpoint || this.#chunks === undefined) continue;
      checkpoint = size + PROGRESS_BYTES;
      if (this.#reservation === undefined) await this.#reserve().catch(this.#refuse);
      this.#endStall?.();
      this.#endStall = this.#reservation?.stalled(this.#refuse, PROGRESS_MS);
    }
  }

  async #reserve(): Promise<void> {
    this.#reservation = await queueFor(this.#request, this.#expected, 'upload');
    this.#release = endsOnce(this.#request.signal, this.#reservation.release);
  }

  readonly #refuse = (): void => {
    this.#chunks = undefined;
  };
}
