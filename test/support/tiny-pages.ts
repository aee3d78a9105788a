import type { Keyspace, StoredRecord } from '../../src/protocol/storage/keyspace.ts';

export interface ReadLog {
  /** Keys of the records that lists and gets returned with their values. */
  values: string[];
  count(prefix: string): number;
}

/** Makes every page of a keyspace hold one record, and logs what is read from then on. */
export function useTinyPages(keyspace: Keyspace): ReadLog {
  const [list, get] = [keyspace.list.bind(keyspace), keyspace.get.bind(keyspace)];
  const values: string[] = [];
  const log = <T extends { records: (StoredRecord | undefined)[] }>(result: T): T => {
    for (const record of result.records) if (record?.value.length) values.push(record.key);
    return result;
  };
  keyspace.list = (request) => list({ ...request, maxBytes: 1 }).then(log);
  keyspace.get = (keys, consistency) => get(keys, consistency).then(log);
  return { values, count: (prefix) => values.filter((key) => key.startsWith(prefix)).length };
}

/** Runs `action` once, before the first proposal that writes a key with this suffix. */
export function beforeWriteOf(keyspace: Keyspace, suffix: string, action: () => unknown): void {
  const propose = keyspace.propose.bind(keyspace);
  let pending = true;
  keyspace.propose = async (batch, policyRevision) => {
    if (pending && batch.operations.some((operation) => 'key' in operation && operation.key.endsWith(suffix))) {
      pending = false;
      await action();
    }
    return propose(batch, policyRevision);
  };
}
