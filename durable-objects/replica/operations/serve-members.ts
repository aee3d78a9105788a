import type { Members, MembersRequest } from '../../../src/protocol/groups/members.ts';
import { OPERATION_KEY, runNumberOf } from '../../../src/protocol/storage/operation-record.ts';
import { decodeRecord } from '../../../src/protocol/storage/records.ts';
import type { Driver } from '../driver/driver.ts';
import { Rejection } from '../driver/rejection.ts';

/** A learner may be promoted once it lags by at most this many entries, so that it delays commits only briefly. */
const CLOSE = 64;

/**
 * Takes the next step of a membership change, and returns the membership. It rejects the request of a superseded
 * management run, which could undo its successor's change.
 */
export function serveMembers(driver: Driver, request: MembersRequest): Members {
  if (request.run !== undefined && request.run < lastRun(driver)) throw new Rejection('malformed');
  if (request.action === 'add') add(driver, request.id);
  else if (request.action === 'replace') replace(driver, request.id, request.old);
  else if (request.action === 'remove') remove(driver, request.id);
  else if (request.action === 'reconfigure') reconfigure(driver, request.voters);
  else if (request.action === 'transfer') transfer(driver, request.to);
  else if (request.action !== 'show') throw new Rejection('malformed');
  return membersOf(driver);
}

function lastRun(driver: Driver): number {
  const record = driver.state.get(OPERATION_KEY)?.record;
  return runNumberOf(record && decodeRecord(record));
}

function membersOf(driver: Driver): Members {
  const { leader, term, applied, lastIndex, membership, highestId, peers } = driver.status();
  const { voters, learners, votersOutgoing } = membership;
  const behind = peers.map(({ id, state, match }) => ({ id, state, entries: lastIndex - match }));
  return {
    leader,
    applied,
    voters,
    learners,
    votersOutgoing,
    highestId,
    behind,
    term,
    roundTrips: driver.roundTrips.list(),
    layout: driver.layout.current,
    group: driver.group,
  };
}

function add(driver: Driver, id: number): void {
  const { membership, highestId } = driver.status();
  if (membership.learners.includes(id) || membership.voters.includes(id)) return;
  if (id <= highestId) throw new Rejection('malformed');
  driver.membership.change({ steps: [{ type: 'add-learner', id }] });
}

function remove(driver: Driver, id: number): void {
  const { voters, votersOutgoing, learners } = driver.status().membership;
  if (voters.includes(id) || votersOutgoing.includes(id)) throw new Rejection('malformed');
  if (learners.includes(id)) driver.membership.change({ steps: [{ type: 'remove', id }] });
}

function replace(driver: Driver, id: number, old: number): void {
  const { id: self, membership, lastIndex, peers } = driver.status();
  const { voters, learners, votersOutgoing } = membership;
  if (votersOutgoing.length > 0) throw new Rejection('unavailable');
  if (voters.includes(id) && !voters.includes(old)) {
    driver.membership.requireSettled();
    return;
  }
  if (!learners.includes(id) || !voters.includes(old)) throw new Rejection('malformed');
  const progress = peers.find((peer) => peer.id === id);
  if (progress?.state !== 'replicate' || lastIndex - progress.match > CLOSE) throw new Rejection('unavailable');
  if (old === self) {
    const others = peers.filter((peer) => voters.includes(peer.id) && peer.id !== self);
    const next = others.reduce((best, peer) => (peer.match > best.match ? peer : best), others[0] ?? progress);
    if (others.length > 0) {
      transfer(driver, next.id);
      throw new Rejection('unavailable');
    }
  }
  driver.membership.change({
    steps: [
      { type: 'add-voter', id },
      { type: 'remove', id: old },
    ],
  });
}

/** Takes the next step, and rejects as `unavailable` until the removed replicas are no longer needed. */
function reconfigure(driver: Driver, wanted: number[]): void {
  const { id: self, membership, lastIndex, peers } = driver.status();
  const { voters, learners, votersOutgoing } = membership;
  if (votersOutgoing.length > 0) throw new Rejection('unavailable');
  const promoted = wanted.filter((id) => !voters.includes(id));
  if (wanted.length === 0 || promoted.some((id) => !learners.includes(id))) throw new Rejection('malformed');
  const removed = voters.filter((id) => !wanted.includes(id));
  if (promoted.length + removed.length === 0) {
    driver.membership.requireSettled();
    return;
  }
  const caughtUp = peers.filter(({ state, match }) => state === 'replicate' && lastIndex - match <= CLOSE);
  const ready = wanted.filter((id) => id === self || caughtUp.some((peer) => peer.id === id));
  if (ready.length * 2 <= wanted.length || promoted.some((id) => !ready.includes(id)))
    throw new Rejection('unavailable');
  const steps = [
    ...promoted.map((id) => ({ type: 'add-voter', id }) as const),
    ...removed.filter((id) => id !== self).map((id) => ({ type: 'remove', id }) as const),
  ];
  if (promoted.length === 0 && removed.includes(self)) transfer(driver, ready[0]!);
  else driver.membership.change({ steps });
  throw new Rejection('unavailable');
}

function transfer(driver: Driver, to: number): void {
  if (driver.leader !== to || driver.isLeader) driver.membership.transfer(to);
}
