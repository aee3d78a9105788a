import { isPair, readFloor } from './pairs.ts';
import type { RaftState } from './state.ts';
import { type MessageOf, NONE, type NodeId, type ReadIndexResult, type Time } from './types.ts';

/**
 * Linearizable reads without a lease (Ongaro's thesis §6.4): the leader notes what may be committed, then makes sure by a
 * round of heartbeats, begun after the read came, that it was still the leader. All reads that come during a
 * round share the next.
 */
export function requestRead(raft: RaftState, context: number): ReadIndexResult {
  if (raft.role === 'leader') {
    queueRead(raft, raft.id, context);
    return { ok: true };
  }
  if (raft.leader === NONE) return { ok: false, reason: 'no-leader', leader: NONE };
  raft.forwardedReads.add(context);
  raft.send({ type: 'read-index', to: raft.leader, context });
  return { ok: true };
}

/** A follower passes on a read. Its message shows that it was in this term after the read came, as a round would. */
export function onReadIndex(raft: RaftState, { from, context }: MessageOf<'read-index'>): void {
  if (raft.role !== 'leader') refuseRead(raft, from, context);
  else if (!confirmsAtOnce(raft, from)) queueRead(raft, from, context);
  else {
    raft.send({ type: 'read-index-response', to: from, context, index: readFloor(raft), rejected: false });
    // The follower has woken, and may not know what is committed.
    if (raft.quiescent) sendHeartbeat(raft, from, true);
  }
}

/** On a leader: whether a read of that follower needs no round, and so no timer. */
export const confirmsAtOnce = (raft: RaftState, from: NodeId): boolean => knowsCommit(raft) && isPair(raft, from);

/** Tells a follower that it asked the wrong replica. */
export function refuseRead(raft: RaftState, to: NodeId, context: number): void {
  raft.send({ type: 'read-index-response', to, context, index: 0, rejected: true });
}

/** The leader has answered a read that was passed on to it. */
export function onReadIndexResponse(raft: RaftState, message: MessageOf<'read-index-response'>): void {
  const { context, index, rejected } = message;
  if (!raft.forwardedReads.delete(context)) return;
  if (rejected) raft.droppedReads.push(context);
  else raft.readStates.push({ context, index });
}

function queueRead(raft: RaftState, from: NodeId, context: number): void {
  raft.waitingReads.push({ context, from, index: 0, round: 0 });
}

/** A new leader knows what earlier terms have committed once its own first entry is committed. */
const knowsCommit = (raft: RaftState): boolean => raft.log.committed >= raft.termStart;

/** When the waiting reads get their round, unless the last one is confirmed sooner. */
export function nextRoundAt(raft: RaftState): Time {
  if (raft.waitingReads.length === 0 || !knowsCommit(raft)) return Number.POSITIVE_INFINITY;
  return raft.roundReads.length === 0 ? raft.now : raft.roundStartedAt + raft.roundSpacingMs;
}

export function readRoundDue(raft: RaftState): boolean {
  return nextRoundAt(raft) <= raft.now;
}

/** Begins the round that the waiting reads share. */
export function startReadRound(raft: RaftState): void {
  raft.round++;
  raft.roundStartedAt = raft.now;
  for (const read of raft.waitingReads) raft.roundReads.push({ ...read, index: readFloor(raft), round: raft.round });
  raft.waitingReads = [];
  sendHeartbeats(raft);
  confirmReads(raft);
}

/** Tells every member that the leader is there, what is committed, and the number of the round. */
export function sendHeartbeats(raft: RaftState): void {
  raft.heartbeatDeadline = raft.now + raft.settings.heartbeatIntervalMs;
  for (const [to] of raft.tracker.entries()) if (to !== raft.id) sendHeartbeat(raft, to, false);
}

export function sendHeartbeat(raft: RaftState, to: NodeId, quiesce: boolean): void {
  const commit = Math.min(raft.tracker.get(to)!.match, raft.log.committed);
  raft.send({ type: 'heartbeat', to, commit, round: raft.round, quiesce });
}

/** Answers the reads whose round a quorum has confirmed. */
export function confirmReads(raft: RaftState): void {
  if (raft.roundReads.length === 0) return;
  const confirmed = raft.tracker.quorumRound(raft.id);
  const open = raft.roundReads.findIndex(({ round }) => round > confirmed);
  for (const { context, from, index } of raft.roundReads.splice(0, open < 0 ? raft.roundReads.length : open)) {
    if (from === raft.id) raft.readStates.push({ context, index });
    // A removed replica gets no more entries, and would wait for the index for ever.
    else if (raft.tracker.get(from) === undefined) refuseRead(raft, from, context);
    else raft.send({ type: 'read-index-response', to: from, context, index, rejected: false });
  }
}
