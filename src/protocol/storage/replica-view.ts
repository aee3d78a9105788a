/** The operations `openview` and `listview`, which read one replica's data without a quorum. */
import { Reader, Writer } from '../wire/bytes.ts';
import { decodeList, encodeList, type ListQuery } from '../wire/messages.ts';
import type { ListRequest, Revision } from './keyspace.ts';

/** The state that a replica's log leads to. */
export interface ReplicaView {
  revision: Revision;
  /** When the leader accepted the last entry, in ms. */
  lastWriteAt: number;
  /** The last entry. Absent if a quorum has confirmed that the applied state is current. */
  unconfirmed?: LogPosition | undefined;
}

export interface LogPosition {
  index: number;
  term: number;
}

export function encodeViewList({ view, request }: { view: ReplicaView; request: ListRequest }): Uint8Array {
  const { revision, unconfirmed } = view;
  const list = encodeList({ ...request, consistency: { type: 'exact', revision } });
  return new Writer(list.length + 16)
    .varint(unconfirmed?.index ?? 0)
    .varint(unconfirmed?.term ?? 0)
    .raw(list)
    .finish();
}

export function decodeViewList(bytes: Uint8Array): { end: LogPosition | undefined; query: ListQuery } {
  const reader = new Reader(bytes);
  const [index, term] = [reader.varint(), reader.varint()];
  return { end: index === 0 ? undefined : { index, term }, query: decodeList(reader.rest()) };
}

/** Where a shard's data comes from. */
export interface ShardOrigin {
  shard: string;
  /** Absent if no replica of the shard has data, so that its objects are left out. */
  replica?: ReplicaView & { id: number; mostAdvanced: number };
}
