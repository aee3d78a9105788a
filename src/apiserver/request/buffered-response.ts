/** A response whose body is already in memory. The runtime keeps a whole body until the client has taken all of it. */
import { isolateMemory, type Reservation, type WorkKind } from '../../util/memory-budget.ts';
import { type BodySource, StreamedResponse } from './streamed-response.ts';

const CHUNK_BYTES = 128 << 10;

/**
 * Sends a large body in chunks, counted as `kind` until the last. If the client stalls while others need the memory, the
 * response is aborted. `static` is for a body that stays in memory anyway.
 */
export function bufferedResponse(
  body: Uint8Array,
  init: ResponseInit,
  { method, signal }: { method: string; signal?: AbortSignal },
  kind: WorkKind | 'static',
): Response {
  if (body.length <= CHUNK_BYTES || method === 'HEAD' || signal === undefined) return new Response(body, init);
  const memory = kind === 'static' ? undefined : isolateMemory.charge(body.length, kind);
  return new StreamedResponse(new BufferSource(body, memory), init, signal);
}

class BufferSource implements BodySource {
  bytes = 0;
  #body: Uint8Array | undefined;
  readonly #memory: Reservation | undefined;
  #endStall: (() => void) | undefined;

  constructor(body: Uint8Array, memory: Reservation | undefined) {
    this.#body = body;
    this.#memory = memory;
    this.#awaitClient();
  }

  async read(): Promise<Uint8Array | undefined> {
    if (this.#body === undefined) throw new Error('the client stopped reading while the server was short of memory');
    // A view would keep the whole body in memory.
    const chunk = new Uint8Array(this.#body.subarray(this.bytes, this.bytes + CHUNK_BYTES));
    this.bytes += chunk.length;
    this.#awaitClient();
    return chunk.length === 0 ? undefined : chunk;
  }

  #awaitClient(): void {
    this.#endStall?.();
    this.#endStall = this.#memory?.stalled(() => {
      this.#body = undefined;
    });
  }

  close(): void {
    this.#body = undefined;
    this.#memory?.release();
  }
}
