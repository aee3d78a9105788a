/** The body of a list that spans several pages. */
import { crc32 } from 'node:zlib';
import type { RecordCursor } from '../../../keyspace/shared/record-cursor.ts';
import type { ListFrame } from '../../../machinery/codec/protobuf/list.ts';
import type { BodySource } from '../../request/streamed-response.ts';
import type { ListEncoding } from './encoding.ts';

/** The runtime holds a chunk until the client takes it, and it cannot be reclaimed. */
const CHUNK_BYTES = 64 << 10;
/** Stored bytes that are encoded together; as JSON they fill about one chunk. */
const BATCH_BYTES = 60 << 10;
/** Short, because losing its pages costs a slow client only another read. */
const STALL_MS = 500;

/**
 * If the client stalls while other work needs the memory, the pages are dropped. When it reads again, the body continues
 * from the same revision and the same byte.
 */
export class ListBody implements BodySource {
  bytes = 0;
  readonly #cursor: RecordCursor;
  readonly #encoding: ListEncoding;
  #head: Uint8Array | undefined;
  #tail: Uint8Array | undefined;
  /** The length that the head announces, if any. */
  readonly #itemBytes: number | undefined;
  #sentItemBytes = 0;
  /** The encoded batch under the cursor, and how much of it was sent. */
  #batch: Uint8Array | undefined;
  #offset = 0;
  /** Of the sent part of a dropped batch. A conversion webhook need not give the same bytes twice. */
  #checksum = 0;
  #endStall: () => void;

  constructor(cursor: RecordCursor, encoding: ListEncoding, frame: ListFrame, itemBytes: number | undefined) {
    this.#cursor = cursor;
    this.#encoding = encoding;
    this.#head = frame.head;
    this.#tail = frame.tail;
    this.#itemBytes = itemBytes;
    this.#endStall = this.#awaitClient();
  }

  async read(): Promise<Uint8Array | undefined> {
    this.#endStall();
    const chunk = this.#head ?? (await this.#items()) ?? this.#takeTail();
    this.#head = undefined;
    this.bytes += chunk?.length ?? 0;
    this.#endStall = this.#awaitClient();
    return chunk;
  }

  close(): void {
    this.#batch = undefined;
    this.#cursor.suspend();
  }

  #awaitClient(): () => void {
    return this.#cursor.stalled(() => {
      if (this.#batch !== undefined) this.#checksum = crc32(this.#batch.subarray(0, this.#offset));
      this.#batch = undefined;
    }, STALL_MS);
  }

  async #items(): Promise<Uint8Array | undefined> {
    const batch = this.#batch ?? (await this.#encodeBatch());
    if (batch === undefined) return undefined;
    // A view would keep the whole batch in memory.
    const chunk = batch.length <= CHUNK_BYTES ? batch : batch.slice(this.#offset, this.#offset + CHUNK_BYTES);
    this.#offset += chunk.length;
    this.#sentItemBytes += chunk.length;
    this.#batch = this.#offset < batch.length ? batch : undefined;
    if (this.#batch === undefined) {
      this.#offset = 0;
      this.#cursor.advance();
    }
    return chunk;
  }

  async #encodeBatch(): Promise<Uint8Array | undefined> {
    const records = await this.#cursor.peek(BATCH_BYTES);
    if (records.length === 0) return undefined;
    const batch = this.#encoding.items(records, this.#sentItemBytes === this.#offset);
    if (this.#offset > 0 && crc32(batch.subarray(0, this.#offset)) !== this.#checksum)
      throw new Error('a partly sent item of the list was encoded differently the second time');
    return batch;
  }

  #takeTail(): Uint8Array | undefined {
    if (this.#itemBytes !== undefined && this.#itemBytes !== this.#sentItemBytes)
      throw new Error(`the list announced ${this.#itemBytes} bytes of items, but has ${this.#sentItemBytes}`);
    const tail = this.#tail;
    this.#tail = undefined;
    return tail?.length === 0 ? undefined : tail;
  }
}
