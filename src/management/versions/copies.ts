/** Restores and clones into a cluster of another version. */
import type { Entry } from '../snapshots/entries.ts';
import { builtinAt } from '../snapshots/entries.ts';
import type { VersionChange } from './change.ts';
import { adaptEntry, objectBlocker } from './objects.ts';

export function entryBlocker(change: VersionChange, { key, object }: Entry): string | undefined {
  const resource = builtinAt(key);
  return resource && objectBlocker(change, resource, object);
}

/** Without a change, the entries themselves. */
export async function* adaptedEntries(
  entries: AsyncIterable<Entry> | Iterable<Entry>,
  change: VersionChange | undefined,
): AsyncGenerator<Entry, void> {
  for await (const entry of entries) {
    const adapted = change === undefined ? entry : adaptEntry(change, entry);
    if (adapted !== undefined) yield adapted;
  }
}
