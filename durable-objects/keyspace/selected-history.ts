import type { Revision, Selector } from '../../src/protocol/storage/keyspace.ts';
import { decodeMeta } from '../../src/protocol/storage/records.ts';
import { matchesMeta } from '../../src/protocol/storage/selector-match.ts';
import type { Range, Storage, Version } from './storage.ts';

const REVISIONS_PER_QUERY = 256;
const REJECTED = { expires: 0, proposal: '', made: 0, record: new Uint8Array(0), checksum: 0, rejected: true } as const;

/** `rejected`: the selector matches neither this version nor the one it replaced, and the record was not loaded. */
export type SelectedVersion = Version & { rejected?: true };

/** Stored history of `after < revision <= through`, which must not be compacted. */
export function* selectedHistory(
  storage: Storage,
  after: Revision,
  through: Revision,
  range: Range,
  selector: Selector,
): Iterable<SelectedVersion> {
  const matches = (revision: Revision) => matchesMeta(decodeMeta(storage.describe(revision, true).meta!), selector);
  for (let from = after; from < through; from += REVISIONS_PER_QUERY) {
    for (const change of storage.changes(from, Math.min(through, from + REVISIONS_PER_QUERY), range)) {
      const { revision, previous, deleted } = change;
      const isSelected = (!deleted && matches(revision)) || (previous > 0 && matches(previous));
      yield isSelected ? storage.version(revision)! : { ...change, ...REJECTED };
    }
  }
}
