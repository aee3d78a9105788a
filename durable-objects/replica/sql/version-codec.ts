import { Reader, Writer } from '../../../src/protocol/wire/bytes.ts';
import { checksum } from '../../keyspace/checksum.ts';
import type { Version } from '../../keyspace/storage.ts';

/** A version as peers send it and packs hold it. Empty if there is none. */
export function encodeVersion(version: Version | undefined): Uint8Array {
  if (version === undefined) return new Uint8Array(0);
  const { revision, key, previous, deleted, expires, proposal, made, record } = version;
  const writer = new Writer(record.length + key.length + 64).varint(revision).string(key).varint(previous);
  writer
    .u8(deleted ? 1 : 0)
    .varint(expires)
    .string(proposal)
    .varint(made);
  return writer.raw(record).finish();
}

export function decodeVersion(bytes: Uint8Array): Version | undefined {
  if (bytes.length === 0) return undefined;
  const reader = new Reader(bytes);
  const head = {
    revision: reader.varint(),
    key: reader.string(),
    previous: reader.varint(),
    deleted: reader.u8() === 1,
  };
  const tail = { expires: reader.varint(), proposal: reader.string(), made: reader.varint(), record: reader.rest() };
  return { ...head, ...tail, checksum: checksum(tail.record) };
}
