import type { ProposalHead } from '../../../src/protocol/storage/commands.ts';
import type { Consistency } from '../../../src/protocol/storage/keyspace.ts';
import { decodeProposalHead } from '../../../src/protocol/storage/nearby.ts';
import type { ProposalOutcome, ProposalReply } from '../../../src/protocol/wire/messages.ts';
import type { Outcome } from '../../keyspace/state.ts';
import { requireOpen } from '../driver/closed.ts';
import type { Driver } from '../driver/driver.ts';
import { Rejection } from '../driver/rejection.ts';
import { isUnchanged } from '../driver/writes/preconditions.ts';
import type { Handlers } from './dispatch.ts';

/** A follower's response would be a second copy of larger records in the Worker. */
const MAX_OUTCOME_BYTES = 256 << 10;

/** Rejects at once what the leader would serve as fast, or what this follower is behind for. */
async function readable(driver: Driver, consistency: Consistency): Promise<void> {
  const isBehind = 'revision' in consistency && consistency.revision > driver.state.scalars.revision;
  if (isBehind || !driver.pairing.followsActive) throw new Rejection('notLeader');
  if (consistency.type === 'linearizable') await driver.readBarrier.readable(consistency, 0);
  requireOpen(driver);
}

export const NEARBY_HANDLERS: Handlers<Driver, 'nearbyGet' | 'nearbyList' | 'nearbyPolicy' | 'outcome' | 'proposeIf'> =
  {
    async nearbyGet(driver, { consistency, keys, maxBytes }) {
      await readable(driver, consistency);
      return driver.readServer.get(keys, maxBytes);
    },
    async nearbyList(driver, request) {
      await readable(driver, request.consistency);
      return driver.readServer.list(request);
    },
    async nearbyPolicy(driver, after) {
      await readable(driver, { type: 'linearizable' });
      return driver.readServer.policy(after);
    },
    async outcome(driver, head) {
      if (!driver.pairing.followsActive) throw new Rejection('notLeader');
      const applied = asRequested(await driver.outcomeOf(head), head);
      if (applied.type === 'expired' || sizeOf(applied) > MAX_OUTCOME_BYTES) throw new Rejection('unavailable');
      return proposeResponse(driver, applied);
    },
    async proposeIf(driver, { preconditions, proposal }, suspect) {
      await driver.readBarrier.readable({ type: 'leader' }, suspect);
      await driver.readBarrier.pendingWrites.of(preconditions.map(({ key }) => key));
      if (!driver.isLeader) throw new Rejection('notLeader');
      // A retry gets its first outcome, even if the write itself has changed what it read.
      const isRetry = proposal.length > 0 && driver.state.mayHaveDecided(decodeProposalHead(proposal).id);
      const unmet = isRetry ? -1 : preconditions.findIndex((each) => !isUnchanged(driver.state, each));
      if (unmet >= 0) throw new Rejection('stale', unmet);
      if (proposal.length === 0) return proposeResponse(driver, { type: 'done', revisions: [], previous: [] });
      return propose(driver, proposal, suspect);
    },
  };

export async function propose(driver: Driver, proposal: Uint8Array, suspect: number): Promise<ProposalReply> {
  const outcome = await driver.propose(proposal, suspect);
  return proposeResponse(driver, asRequested(outcome, decodeProposalHead(proposal)));
}

const asRequested = (outcome: Outcome, { omitsPrevious }: ProposalHead): Outcome =>
  omitsPrevious && outcome.type === 'done' ? { ...outcome, previous: outcome.previous.map(() => undefined) } : outcome;

function encodable(outcome: Outcome): ProposalOutcome {
  if (outcome.type === 'done') return { ...outcome, previous: outcome.previous.map((version) => version?.record) };
  if (outcome.type === 'failed') return { ...outcome, current: outcome.current?.record };
  return outcome;
}

const proposeResponse = ({ state }: Driver, outcome: Outcome): ProposalReply => ({
  policy: state.scalars.policy,
  outcome: encodable(outcome),
});

function sizeOf(applied: Outcome): number {
  const versions = applied.type === 'done' ? applied.previous : applied.type === 'failed' ? [applied.current] : [];
  return versions.reduce((sum, version) => sum + (version?.record.length ?? 0), 0);
}
