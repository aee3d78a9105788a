/** After a rollback, removes from storage what the newer release wrote by itself. */
import { decodeStored } from '../../../machinery/codec/stored.ts';
import type { Keyspace, Operation, StoredRecord } from '../../../protocol/keyspace.ts';
import { workOfDelete, workOfPut } from '../../resources/meta.ts';
import { putJson } from '../snapshots/writer.ts';
import { isRollback, servingRow, type VersionChange } from './change.ts';
import { lacksFields } from './lost-fields.ts';
import { adaptEntry } from './objects.ts';
import { hasOwnWrites } from './own-objects.ts';
import { scanObjects } from './scan.ts';

/** Holds the change until the removal is complete, so that the control loops can finish it after a crash. */
const KEY = '/gunwale/rollback';

/** Goes in the batch that changes the version. It also stops the removal for an earlier change. */
export const leftoversMarker = (change: VersionChange): Operation =>
  isRollback(change) ? putJson(KEY, change) : { type: 'delete', key: KEY };

function operationFor(change: VersionChange, record: StoredRecord): Operation | undefined {
  const { key } = record;
  const entry = { key, value: record.value, meta: record.meta, object: decodeStored(record) };
  const adapted = adaptEntry(change, entry);
  if (adapted === entry) return undefined;
  if (adapted === undefined) return { type: 'delete', key, work: workOfDelete(entry.object) };
  const { value, meta, object } = adapted;
  return { type: 'put', key, value, meta, work: workOfPut(key, object, entry.object) };
}

/** Idempotent, and one read if there is nothing to do. */
export async function removeLeftovers(keyspace: Keyspace): Promise<void> {
  const [marker] = (await keyspace.get([KEY], { type: 'linearizable' })).records;
  if (marker === undefined) return;
  const change = JSON.parse(new TextDecoder().decode(marker.value)) as VersionChange;
  const unfinished = { type: 'revision', key: KEY, revision: marker.modRevision } as const;
  let isOvertaken = false;
  const rewrite = async (record: StoredRecord): Promise<void> => {
    const operation = isOvertaken ? undefined : operationFor(change, record);
    if (operation === undefined) return;
    const unchanged = { type: 'revision', key: record.key, revision: record.modRevision } as const;
    const result = await keyspace.propose({ conditions: [unfinished, unchanged], operations: [operation] });
    if (!('failed' in result)) return;
    if (result.failed === 0) isOvertaken = true;
    else if (result.current !== undefined) await rewrite(result.current);
  };
  await scanObjects(keyspace, {
    isWanted(resource) {
      const row = servingRow(change.to, resource);
      return row === undefined || hasOwnWrites(change, row.kind) || lacksFields(row);
    },
    visit: rewrite,
  });
  await keyspace.propose({ conditions: [unfinished], operations: [{ type: 'delete', key: KEY }] });
}
