/** Rebuilds a group from this replica alone, as etcd's `--force-new-cluster` does. */

import type { Group, Recovery } from '../../../src/protocol/groups/group.ts';
import { REVISIONS_PER_MS, type Standing } from '../../../src/protocol/groups/recovery.ts';
import { resyncOperation } from '../../../src/protocol/services/controller-work.ts';
import {
  COMMAND_LEVEL,
  encodeEntry,
  encodeProposal,
  KIND,
  proposalId,
} from '../../../src/protocol/storage/commands.ts';
import { beginEpoch } from '../../../src/protocol/storage/epoch.ts';
import { type Operation, POLICY_FLOOR_KEY, SETTINGS_KEY } from '../../../src/protocol/storage/keyspace.ts';
import { decodeRecord } from '../../../src/protocol/storage/records.ts';
import type { StateMachine } from '../../keyspace/state.ts';
import type { RaftLog } from '../sql/raft-log.ts';
import type { WriteCount } from '../sql/write-count.ts';

const NO_DATA = new Uint8Array(0);
const STEP_BYTES = 1 << 20;
/** More than the writes that a survivor can have missed, for a revision that is already ahead of the clock. */
const LEAST_JUMP = 2 ** 32;
/** Entries at the end of the log in which the time of the last write is looked for. */
const TAIL_ENTRIES = 64;

export function standingOf(log: RaftLog, state: StateMachine, group: Group | undefined): Standing {
  const { revision, policy: policyRevision, applied } = state.scalars;
  const { voters, votersOutgoing } = log.membership;
  const lastIndex = log.lastIndex();
  const position = { lastIndex, lastTerm: log.term(lastIndex)!, lastWriteAt: lastWriteAt(log, state) };
  return { ...position, revision, policyRevision, applied, voters, votersOutgoing, highestId: log.highestId, group };
}

function lastWriteAt(log: RaftLog, { scalars }: StateMachine): number {
  for (let index = log.lastIndex(); index > Math.max(scalars.applied, log.lastIndex() - TAIL_ENTRIES); index--) {
    const { type, data } = log.entries(index, index + 1, 0)[0]!;
    if (type === 'normal' && data.length > 0) return new DataView(data.buffer, data.byteOffset).getFloat64(2);
  }
  return scalars.time;
}

/**
 * Applies the whole log, raises the revision, and leaves the survivor as the only member. Entries that are not known to
 * be committed count too: a follower stores the commit index late. Call it in a transaction, and then start a new driver.
 */
export function forceNewGroup(
  { log, state, writeCount }: { log: RaftLog; state: StateMachine; writeCount: WriteCount },
  { survivor, fencedThrough }: Recovery,
  { isMain, now }: { isMain: boolean; now: number },
): void {
  const apply = (index: number, data: Uint8Array): void => {
    const { advancedTo } = state;
    state.apply(index, data);
    if (state.advancedTo !== advancedTo) writeCount.skipped(state.advancedFrom, state.advancedTo);
  };
  const last = log.lastIndex();
  while (state.scalars.applied < last) {
    for (const { index, type, data } of log.entries(state.scalars.applied + 1, last + 1, STEP_BYTES))
      apply(index, type === 'normal' ? data : NO_DATA);
    state.takeFresh();
    state.flush();
  }
  const time = Math.max(now, state.scalars.time);
  const advanceTo = Math.max(time * REVISIONS_PER_MS, state.scalars.revision + LEAST_JUMP);
  const batches = [[{ type: 'compact', key: '', advanceTo } as const], cacheInvalidations(state, isMain, now)];
  for (const [i, operations] of batches.entries()) {
    const id = proposalId(time, crypto.getRandomValues(new Uint8Array(8)));
    const proposal = encodeProposal(id, { conditions: [], operations }, undefined);
    apply(last + 1 + i, encodeEntry(KIND.batch, time, proposal, COMMAND_LEVEL));
  }
  state.flush();
  const index = state.scalars.applied;
  const term = log.initialState().hardState.term + 1;
  const membership = { voters: [survivor], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
  log.noteHardState({ term, vote: 0, commit: index });
  log.install({ index, term, membership }, fencedThrough);
}

/** Isolates may hold settings and policy from lost writes, and replace them only with those of a higher revision. */
function cacheInvalidations(state: StateMachine, isMain: boolean, now: number): Operation[] {
  const key = isMain ? SETTINGS_KEY : POLICY_FLOOR_KEY;
  const stored = state.get(key);
  const { value, meta } = stored === undefined ? {} : decodeRecord(stored.record);
  const rewrite: Operation[] = value && meta ? [{ type: 'put', key, value, meta }] : [];
  return isMain ? [...rewrite, beginEpoch(now), resyncOperation()] : rewrite;
}
