import { concatBytes } from '../../../../src/util/bytes.ts';
import { EVERYTHING, type Storage, type Version } from '../../../keyspace/storage.ts';
import type { Index, NodeId } from '../../../raft/types.ts';
import { encodeChunk, encodeRow, type Position, type StateHead, type StateRequest } from './chunks.ts';

/** The approximate size of a chunk's rows. */
export const CHUNK_BYTES: number = 512 << 10;
/** A stream expires after this long without a request. */
const IDLE_MS = 60_000;

interface Stream {
  id: number;
  head: StateHead;
  /** The encoded rows that follow the versions. They are mutable, so they are copied when the stream opens. */
  rest: Uint8Array[];
  usedAt: number;
}

export interface SourceHost {
  now(): number;
  random(): number;
  /** Flushes the applied state and describes it. Nothing is swept until {@link StateSource.pinned} is read again. */
  head(): StateHead;
  storage(): Storage;
}

/**
 * Serves the state at one applied index while writes continue. Versions never change and are not swept while
 * {@link pinned}, so those up to the head's revision are a consistent snapshot whenever they are read.
 */
export class StateSource {
  readonly #host: SourceHost;
  readonly #chunkBytes: number;
  readonly #streams = new Map<NodeId, Stream>();

  constructor(host: SourceHost, chunkBytes = CHUNK_BYTES) {
    this.#host = host;
    this.#chunkBytes = chunkBytes;
  }

  /** Returns the next encoded chunk. */
  serve(to: NodeId, { stream: id, from }: StateRequest): Uint8Array {
    const known = this.#streams.get(to);
    const stream = known !== undefined && known.id === id ? known : this.#open(to);
    stream.usedAt = this.#host.now();
    const start = stream === known ? from : { ...from, rest: 0 };
    const { rows, next, last } = this.#read(stream, start);
    return encodeChunk({ stream: stream.id, head: stream.head, from: start, next, last }, rows);
  }

  /** The lowest index of a state in transfer, after which the log is needed. Infinity if there is none. */
  get floor(): Index {
    this.#forgetIdle();
    return Math.min(Number.POSITIVE_INFINITY, ...[...this.#streams.values()].map(({ head }) => head.index));
  }

  /** Whether history must not be swept. */
  get pinned(): boolean {
    this.#forgetIdle();
    return this.#streams.size > 0;
  }

  /** Closes a replica's stream once its log has reached the stream's head. */
  reached(to: NodeId, match: Index): void {
    if (match >= (this.#streams.get(to)?.head.index ?? Number.POSITIVE_INFINITY)) this.#streams.delete(to);
  }

  #forgetIdle(): void {
    if (this.#streams.size === 0) return;
    const now = this.#host.now();
    for (const [to, { usedAt }] of this.#streams) if (now - usedAt > IDLE_MS) this.#streams.delete(to);
  }

  #open(to: NodeId): Stream {
    const head = this.#host.head();
    const id = 1 + Math.floor(this.#host.random() * 2 ** 52);
    const stream = { id, head, rest: packed(restOf(this.#host.storage()), this.#chunkBytes / 16), usedAt: 0 };
    this.#streams.set(to, stream);
    return stream;
  }

  #read({ head, rest }: Stream, from: Position): { rows: Uint8Array[]; next: Position; last: boolean } {
    const rows: Uint8Array[] = [];
    const next = { ...from };
    let left = this.#chunkBytes;
    for (const version of this.#host.storage().history(from.revision, EVERYTHING)) {
      if (version.revision > head.scalars.revision) break;
      if (left <= 0) return { rows, next, last: false };
      const { record } = version;
      const slice = record.subarray(next.offset, next.offset + left);
      rows.push(rowOf(version, slice, next.offset));
      left -= slice.length + 200;
      next.offset += slice.length;
      if (next.offset < record.length) return { rows, next, last: false };
      next.revision = version.revision;
      next.offset = 0;
    }
    for (; next.rest < rest.length && left > 0; next.rest++) {
      rows.push(rest[next.rest]!);
      left -= rest[next.rest]!.length;
    }
    return { rows, next, last: next.rest >= rest.length };
  }
}

function rowOf(version: Version, slice: Uint8Array, offset: number): Uint8Array {
  return encodeRow({ type: 'version', version: { ...version, record: slice }, offset, length: version.record.length });
}

/** The outbox, and the outcomes that no version carries. */
function* restOf(storage: Storage): Iterable<Uint8Array> {
  const { compacted } = storage.scalars();
  const isCarried = (id: string, { first, made }: { first: number; made: number }) =>
    made > 0 && (first > compacted || storage.proposalAt(first) === id);
  for (const row of storage.work(Number.MAX_SAFE_INTEGER)) yield encodeRow({ type: 'work', row });
  for (const answered of storage.answers()) {
    const { id, answer } = answered;
    if (answer.type === 'done' && isCarried(id, answer)) continue;
    yield encodeRow({ type: 'answer', answered });
  }
}

/** Joins rows into buffers of about `bytes`: a buffer for each would take several times their size. */
function packed(rows: Iterable<Uint8Array>, bytes: number): Uint8Array[] {
  const buffers: Uint8Array[] = [];
  const pending: Uint8Array[] = [];
  let size = 0;
  for (const row of rows) {
    pending.push(row);
    size += row.length;
    if (size < bytes) continue;
    buffers.push(concatBytes(pending.splice(0)));
    size = 0;
  }
  return [...buffers, ...pending];
}
