import { dataKeyIdOf, isEncrypted } from '../../../../../src/protocol/storage/encrypted-value.ts';
import {
  type Batch,
  type Keyspace,
  PLAIN_META,
  type StoredRecord,
} from '../../../../../src/protocol/storage/keyspace.ts';

export const SECRETS = '/registry/secrets/';
export const LATEST = { type: 'linearizable' } as const;

export const put = (key: string, text: string): Batch => ({
  conditions: [],
  operations: [{ type: 'put', key, value: new TextEncoder().encode(text), meta: PLAIN_META }],
});

export const textOf = (record: StoredRecord | undefined): string => new TextDecoder().decode(record?.value);

export const secretsIn = async (keyspace: Keyspace, prefix = SECRETS): Promise<StoredRecord[]> =>
  (await keyspace.list({ prefix, limit: 0, consistency: LATEST })).records;

/** The distinct data keys in use; 0 for plaintext. */
export async function keyIdsIn(raw: Keyspace, prefix = SECRETS): Promise<number[]> {
  const records = await secretsIn(raw, prefix);
  return [...new Set(records.map((record) => (isEncrypted(record) ? dataKeyIdOf(record.value) : 0)))];
}
