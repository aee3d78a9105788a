/** Checks that need no log entry. */
import type { ProposalHead } from '../../../../src/protocol/storage/commands.ts';
import type { Precondition } from '../../../../src/protocol/storage/nearby.ts';
import type { StateMachine } from '../../../keyspace/state.ts';
import { rangeOf } from '../../../keyspace/storage.ts';

/** Whether a proposal can no longer commit: the policy revision never falls. */
export function isOutdated(state: StateMachine, { id, policyRevision }: ProposalHead): boolean {
  return policyRevision !== undefined && policyRevision < state.scalars.policy && !state.mayHaveDecided(id);
}

export function isUnchanged(state: StateMachine, { key, revision }: Precondition): boolean {
  if (!key.endsWith('/')) return (state.get(key)?.revision ?? 0) === revision;
  if (revision < state.scalars.compacted) return false;
  for (const _ of state.changedKeys(revision, rangeOf(key))) return false;
  return true;
}
