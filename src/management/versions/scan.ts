/** Reads the built-in objects that a change of version concerns, a page at a time. */

import { yieldToOthers } from '../../keyspace/shared/pages.ts';
import { visitPage } from '../../keyspace/shared/single-page.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import {
  type Keyspace,
  type ListRequest,
  REGISTRY_PREFIX,
  type Revision,
  type StoredRecord,
} from '../../protocol/storage/keyspace.ts';
import type { Steps } from '../../util/steps.ts';
import { builtinAt, isApiObject } from '../snapshots/entries.ts';

const AFTER_ALL_KEYS = '\u{10ffff}';
/** Checking a whole page can take half a second, so the isolate's other work runs after each such amount. */
const BYTES_PER_TASK = 8 << 10;

export interface Scan {
  isWanted(resource: Resource): boolean;
  visit(record: StoredRecord, resource: Resource): unknown;
  /** Leaves out the records that have not changed since this revision. */
  since?: Revision | undefined;
}

/**
 * Returns a revision: every record that has not changed since was visited. Only events and leases can be in another
 * shard, and they are left out. Of a resource that is not wanted, at most one page is read.
 */
export async function* scanObjects(keyspace: Keyspace, { isWanted, visit, since }: Scan): Steps<Revision> {
  const decided = new Map<Resource, boolean>();
  const wants = (resource: Resource): boolean =>
    decided.get(resource) ?? decided.set(resource, !resource.strategy.expires && isWanted(resource)).get(resource)!;
  const list = (request: ListRequest) => keyspace.list({ ...request, mainOnly: true });
  const changes = since === undefined ? {} : { since: { revision: since, records: 1 << 20 } };
  let first: Revision | undefined;
  let after: string | undefined;
  let bytes = 0;
  do {
    if (after !== undefined) yield;
    after = await visitPage({ list }, { prefix: REGISTRY_PREFIX, after, ...changes }, async (records, page) => {
      first ??= page.revision;
      for (const record of records) {
        const resource = record.modRevision > (since ?? 0) && isApiObject(record) && builtinAt(record.key);
        if (!resource || !wants(resource)) continue;
        await visit(record, resource);
        bytes += record.value.length;
        if (bytes < BYTES_PER_TASK) continue;
        bytes = 0;
        await yieldToOthers();
      }
    });
    if (after !== undefined) after = skipUnwanted(after, wants);
  } while (after !== undefined);
  return first!;
}

function skipUnwanted(key: string, wants: (resource: Resource) => boolean): string {
  const resource = builtinAt(key);
  if (resource !== undefined) return wants(resource) ? key : `${resource.storage!.prefix}/${AFTER_ALL_KEYS}`;
  // A custom resource, below its group and plural name.
  const [, , group = '', plural] = key.split('/');
  return group.includes('.') ? `${REGISTRY_PREFIX}${group}/${plural}/${AFTER_ALL_KEYS}` : key;
}
