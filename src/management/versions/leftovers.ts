/** After a rollback, removes from storage what the newer release wrote by itself. */

import type { ApiSettings } from '../../apiserver/config/served-apis.ts';
import { workOfDelete, workOfPut } from '../../apiserver/resources/meta.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { putJson } from '../../protocol/storage/json-record.ts';
import type { Condition, Keyspace, Operation, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { parseJsonBytes } from '../../util/json-bytes.ts';
import { allSteps, type Steps } from '../../util/steps.ts';
import { isRollback, type VersionChange } from './change.ts';
import { adaptEntry } from './objects.ts';
import { scanObjects } from './scan.ts';

/** Holds the change until the control loops have finished the removal. */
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
  return { type: 'put', key, value, meta, work: workOfPut(key, object, entry.object, undefined, change.to) };
}

/** `current` has the cluster's gates as they are now. Returns the condition that no later change has taken over. */
export async function* removeLeftovers(keyspace: Keyspace, current: ApiSettings): Steps<Condition | undefined> {
  const [marker] = (await keyspace.get([KEY], { type: 'linearizable' })).records;
  const stored = marker && parseJsonBytes<VersionChange>(marker.value);
  if (marker === undefined || stored?.to.kubernetesVersion !== current.kubernetesVersion) return undefined;
  const change = { from: stored.from, to: current };
  const unfinished = { type: 'revision', key: KEY, revision: marker.modRevision } as const;
  let isOvertaken = false;
  const rewrite = async (record: StoredRecord): Promise<void> => {
    const operation = isOvertaken ? undefined : operationFor(change, record);
    if (operation === undefined) return;
    const unchanged = { type: 'revision', key: record.key, revision: record.modRevision } as const;
    const result = await keyspace.propose({ conditions: [unfinished, unchanged], operations: [operation] });
    if (!('failed' in result)) return;
    if (result.failed === unfinished) isOvertaken = true;
    else if (result.current !== undefined) await rewrite(result.current);
  };
  yield* scanObjects(keyspace, { isWanted: () => true, visit: rewrite });
  return unfinished;
}

/**
 * For the control loops, which repeat the removal: its first run may have failed, or their own work from before the
 * rollback may have written since. One read if there is nothing to do.
 */
export async function finishRollback(
  keyspace: Keyspace,
  current: ApiSettings,
  pause?: () => Promise<void>,
): Promise<void> {
  const unfinished = await allSteps(removeLeftovers(keyspace, current), pause);
  if (unfinished) await keyspace.propose({ conditions: [unfinished], operations: [{ type: 'delete', key: KEY }] });
}
