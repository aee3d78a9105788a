/** Lets a quiescent group continue after its replicas have left memory, without an election. README.md has the argument. */
import { readFloor } from './pairs.ts';
import type { RaftState } from './state.ts';
import { type Index, type LogMark, MAX_MARK_LAG, type ResumePoint } from './types.ts';

/** Undefined unless the replica is quiescent in a stable group. */
export function takeResumePoint(raft: RaftState): ResumePoint | undefined {
  const { term, leader, log, tracker } = raft;
  if (!raft.quiescent || !raft.isVoter || tracker.membership.learners.length > 0) return undefined;
  if (raft.role !== 'leader') return { term, leader };
  if (!raft.isMembershipSettled) return undefined;
  raft.resumeIndex = log.lastIndex;
  return { term, leader, index: log.lastIndex };
}

/** For the last entry of a `Ready`, once its messages are made. Undefined if the commit index is too far behind. */
export function takeMark(raft: RaftState): LogMark | undefined {
  const { log } = raft;
  const replicated = raft.role === 'leader' && raft.settings.resumesAtEntries() ? replicatedIndex(raft) : undefined;
  if (replicated !== undefined && log.lastIndex - replicated <= MAX_MARK_LAG) {
    raft.resumeIndex = log.lastIndex;
    return { commit: replicated, resumes: true };
  }
  const commit = commitOnceStored(raft);
  return log.lastIndex - commit <= MAX_MARK_LAG ? { commit, resumes: false } : undefined;
}

/** Undefined unless it is an entry of this term, in a stable group. */
function replicatedIndex(raft: RaftState): Index | undefined {
  const { log, tracker } = raft;
  if (!raft.isVoter || !raft.isMembershipSettled || tracker.isJoint) return undefined;
  if (tracker.membership.learners.length > 0) return undefined;
  let index = log.committed;
  for (const [, { match }] of tracker.entries()) index = Math.min(index, match);
  return index >= raft.termStart ? index : undefined;
}

/** A sole voter commits what it stores. So does a follower whose leader has stored it, by the first rule of pairs. */
function commitOnceStored(raft: RaftState): Index {
  const { log } = raft;
  const isAlone = raft.role === 'leader' && raft.isMembershipSettled && raft.tracker.isSoleVoter(raft.id);
  const index = Math.min(isAlone ? log.lastIndex : raft.leaderStored, log.lastIndex);
  return index > log.committed && log.matches(index, raft.term) ? index : log.committed;
}

/** For a new instance. Does nothing if the point is outdated. */
export function resume(raft: RaftState, { term, leader, index, replicated = index }: ResumePoint): void {
  const { log, tracker } = raft;
  if (term !== raft.term || !raft.isVoter || !tracker.isVoter(leader)) return;
  if (leader === raft.id) {
    if (index !== log.lastIndex) return;
    resumeLeading(raft, replicated!);
  }
  raft.leader = leader;
  raft.quiescent = true;
}

function resumeLeading(raft: RaftState, replicated: Index): void {
  const { log } = raft;
  raft.role = 'leader';
  log.commitTo(replicated);
  raft.termStart = replicated;
  // The earlier instance may have told a follower that it has stored the rest, or committed it.
  raft.announced = raft.resumeIndex = log.lastIndex;
  raft.round = Math.floor(raft.settings.random() * 2 ** 48);
  for (const [id, progress] of raft.tracker.entries()) {
    progress.accept(id === raft.id ? log.lastIndex : replicated);
    progress.becomeReplicate();
    progress.sentCommit = replicated;
    progress.recentlyActive = true;
  }
}

/** Whether a follower knows of a commit that this leader does not, as when the leader's disk was restored from a copy. */
export const isRolledBack = (raft: RaftState, commit: Index): boolean =>
  raft.resumeIndex >= raft.termStart && commit > readFloor(raft);
