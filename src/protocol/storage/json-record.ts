/** Records that hold the server's own state as JSON. */
import { jsonBytes, parseJsonBytes } from '../../util/json-bytes.ts';
import { type Keyspace, type Operation, PLAIN_META, type Revision, type StoredRecord } from './keyspace.ts';

export const putJson = (key: string, value: object): Extract<Operation, { type: 'put' }> => ({
  type: 'put',
  key,
  value: jsonBytes(value),
  meta: PLAIN_META,
});

/** For a record that matters only by its existence or its revision. */
export const touch = (key: string): Extract<Operation, { type: 'put' }> => ({
  type: 'put',
  key,
  value: new Uint8Array(),
  meta: PLAIN_META,
});

export const parseJson = <T>(record: Pick<StoredRecord, 'value'> | undefined): T | undefined =>
  record && parseJsonBytes<T>(record.value);

export interface Stored<T> {
  value: T;
  revision: Revision;
}

/** Reads with a quorum. */
export async function readJson<T>(keyspace: Pick<Keyspace, 'get'>, key: string): Promise<Stored<T> | undefined> {
  const [record] = (await keyspace.get([key], { type: 'linearizable' })).records;
  return record && { value: parseJsonBytes<T>(record.value), revision: record.modRevision };
}
