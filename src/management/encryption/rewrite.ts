/** Writes sensitive records again, which encrypts them with the newest data key. */
import { visitPage } from '../../keyspace/shared/single-page.ts';
import { ENCRYPTED_PREFIXES } from '../../protocol/storage/encrypted-value.ts';
import type { Keyspace, Revision, StoredRecord } from '../../protocol/storage/keyspace.ts';

const PAGE_BYTES = 512 << 10;
const BATCH_RECORDS = 64;

/**
 * Rewrites one page of the records last written before `revision`. `cursor` is a prefix or a key below it; the returned one
 * is undefined at the end.
 */
export async function rewritePage(
  keyspace: Keyspace,
  revision: Revision,
  cursor: string = ENCRYPTED_PREFIXES[0]!,
): Promise<{ cursor: string | undefined; count: number }> {
  const at = ENCRYPTED_PREFIXES.findIndex((prefix) => cursor.startsWith(prefix));
  const query = { prefix: ENCRYPTED_PREFIXES[at]!, after: cursor, maxBytes: PAGE_BYTES };
  let count = 0;
  const next = await visitPage(keyspace, query, async (records) => {
    const old = records.filter(({ modRevision }) => modRevision < revision);
    while (old.length > 0) await rewrite(keyspace, old.splice(0, BATCH_RECORDS));
    count = records.length;
  });
  return { cursor: next ?? ENCRYPTED_PREFIXES[at + 1], count };
}

/** A record that a client has changed meanwhile is already under the new key, or deleted. */
async function rewrite(keyspace: Keyspace, records: StoredRecord[]): Promise<void> {
  while (records.length > 0) {
    const result = await keyspace.propose({
      conditions: records.map(({ key, modRevision }) => ({ type: 'revision', key, revision: modRevision })),
      operations: records.map(({ key, value, meta }) => ({ type: 'put', key, value, meta })),
    });
    if (!('failed' in result)) return;
    records.splice(
      records.findIndex(({ key }) => key === result.failed.key),
      1,
    );
  }
}
