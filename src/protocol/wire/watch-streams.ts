/**
 * Carries an isolate's watches of one replica over one WebSocket. A message holds any number of records, each a stream's
 * id, a kind and a body. The Worker chooses the ids and never reuses one, so a late record cannot reach another watch.
 */
import type { Revision } from '../storage/keyspace.ts';
import { Reader, Writer } from './bytes.ts';
import type { Frames } from './frames.ts';
import { STATUSES, type Status } from './messages.ts';

/** The operation that opens a shared socket. Release 0.4.0 rejects it as malformed. */
export const SHARED_WATCHES = 'watches';
/** The operation of release 0.4.0: a socket has one stream, whose messages are the bare bodies. */
export const SINGLE_WATCH = 'watch';

/** Sent by the Worker. The bodies are those of `watch.ts`. */
export const REQUEST = {
  /** A spec. The replica proves that it is fresh, and then sends `started`. */
  open: 0,
  /** The spec of a stream that this replica was serving a moment ago. It continues without `started`. */
  resume: 1,
  control: 2,
  close: 3,
} as const;

/** Sent by the replica. */
export const REPLY = {
  frame: 0,
  /** The stream has ended, or could not start. */
  end: 1,
  /** The replica has hibernated, and needs the socket's streams again. The id is 0, which no stream has. */
  resend: 2,
  /** A progress frame for all streams up to the id. It wakes none of their requests. */
  complete: 3,
} as const;

export interface StreamRecord {
  id: number;
  kind: number;
  /** A view of the message. */
  body: Uint8Array;
}

export const NO_BODY: Uint8Array = new Uint8Array();
/** The most bytes of a record besides its body. */
const ENVELOPE = 16;

export function writeRecord(frames: Pick<Frames, 'open'>, { id, kind, body }: StreamRecord): void {
  frames
    .open(ENVELOPE + body.length)
    .varint(id)
    .u8(kind)
    .bytes(body);
}

/** Throws RangeError on malformed input. */
export function readRecords(message: Uint8Array): StreamRecord[] {
  const records: StreamRecord[] = [];
  for (const reader = new Reader(message); !reader.done;)
    records.push({ id: reader.varint(), kind: reader.u8(), body: reader.bytes() });
  return records;
}

export interface StreamEnd {
  status: Status;
  revision: Revision;
}

export const encodeEnd = ({ status, revision }: StreamEnd): Uint8Array =>
  new Writer(ENVELOPE).u8(STATUSES.indexOf(status)).f64(revision).finish();

export function decodeEnd(body: Uint8Array): StreamEnd {
  const reader = new Reader(body);
  return { status: STATUSES[reader.u8()] ?? 'unavailable', revision: reader.f64() };
}
