/**
 * The wire format of a state transfer. A chunk's size is bounded, whatever the size of the state:
 *
 *     version u8 | checksum f64 | head (JSON) | rows
 *
 * A row is JSON followed by bytes. Unknown properties are tolerated, so the sender may be newer than the receiver.
 */

import type { Revision } from '../../../../src/protocol/storage/keyspace.ts';
import { Reader, Writer } from '../../../../src/protocol/wire/bytes.ts';
import { jsonBytes } from '../../../../src/util/json-bytes.ts';
import { checksum } from '../../../keyspace/checksum.ts';
import type { Answered } from '../../../keyspace/outcomes.ts';
import type { Scalars, Version, WorkRow } from '../../../keyspace/storage.ts';
import type { Index, Membership, NodeId, Term } from '../../../raft/types.ts';
import type { Skips } from '../../sql/write-count.ts';

const FORMAT = 1;

/** Describes a state: the state machine's scalars and the membership after the log is applied up to `index`. */
export interface StateHead {
  index: Index;
  term: Term;
  membership: Membership;
  /** The highest id that was a member's by then. */
  highestId: NodeId;
  scalars: Scalars;
  /** Absent in older releases. */
  skips?: Skips | undefined;
}

/**
 * A transfer's progress: the versions up to `revision`, `offset` bytes of the next record, and `rest` of the rows after
 * the versions. Versions never change, so a transfer can resume later or from another replica, unless history was
 * compacted past this position: a swept version may have deleted a record.
 */
export interface Position {
  revision: Revision;
  offset: number;
  rest: number;
}

export const START: Readonly<Position> = { revision: 0, offset: 0, rest: 0 };

export interface StateRequest {
  /** The stream to continue. For 0 or an expired one, the sender opens a stream of its current state. */
  stream: number;
  from: Position;
}

/** A slice of a version: `version.record` has the bytes from `offset` on, and `length` is the whole record's. */
export interface VersionRow {
  type: 'version';
  version: Version;
  offset: number;
  length: number;
}

export type StateRow = VersionRow | { type: 'work'; row: WorkRow } | { type: 'answer'; answered: Answered };

export interface StateChunk {
  /** Identifies one snapshot of one replica's state: a random number above 0. */
  stream: number;
  head: StateHead;
  from: Position;
  next: Position;
  last: boolean;
  rows: StateRow[];
}

export function encodeStateRequest(request: StateRequest): Uint8Array {
  return jsonBytes(request);
}

/** Throws RangeError if the request is malformed. */
export function decodeStateRequest(bytes: Uint8Array): StateRequest {
  const { stream, from } = (parse(new TextDecoder().decode(bytes)) ?? {}) as StateRequest;
  for (const number of [stream, from?.revision, from?.offset, from?.rest]) {
    if (!Number.isSafeInteger(number) || number < 0) throw new RangeError('malformed request for state');
  }
  return { stream, from };
}

export function encodeRow(row: StateRow): Uint8Array {
  if (row.type !== 'version') return new Writer(128).string(JSON.stringify(row)).bytes(new Uint8Array(0)).finish();
  const { record, ...meta } = row.version;
  const text = JSON.stringify({ ...row, version: meta });
  return new Writer(record.length + text.length + 16).string(text).bytes(record).finish();
}

export function encodeChunk(chunk: Omit<StateChunk, 'rows'>, rows: readonly Uint8Array[]): Uint8Array {
  const size = rows.reduce((sum, row) => sum + row.length, 1024);
  const body = new Writer(size).string(JSON.stringify(chunk));
  for (const row of rows) body.raw(row);
  const bytes = body.finish();
  return new Writer(bytes.length + 16).u8(FORMAT).f64(checksum(bytes)).raw(bytes).finish();
}

/** Throws RangeError if the chunk is corrupt or of a newer format. */
export function decodeChunk(bytes: Uint8Array): StateChunk {
  const reader = new Reader(bytes);
  if (reader.u8() !== FORMAT) throw new RangeError('chunk of an unknown format');
  const sum = reader.f64();
  const body = reader.rest();
  if (checksum(body) !== sum) throw new RangeError('chunk is damaged');
  const inner = new Reader(body);
  const chunk = parse(inner.string()) as Omit<StateChunk, 'rows'>;
  const rows: StateRow[] = [];
  while (!inner.done) {
    const row = parse(inner.string()) as StateRow;
    const record = inner.bytes();
    if (row.type === 'version') row.version.record = record;
    rows.push(row);
  }
  return { ...chunk, rows };
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new RangeError('malformed JSON', { cause: error });
  }
}
