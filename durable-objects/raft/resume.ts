/** Lets a quiescent group continue after its replicas have left memory, without an election. README.md has the argument. */
import { readFloor } from './pairs.ts';
import type { RaftState } from './state.ts';
import type { Index, ResumePoint } from './types.ts';

/** Undefined unless the replica is quiescent in a stable group. */
export function takeResumePoint(raft: RaftState): ResumePoint | undefined {
  const { term, leader, log, tracker } = raft;
  if (!raft.quiescent || !raft.isVoter || tracker.membership.learners.length > 0) return undefined;
  if (raft.role !== 'leader') return { term, leader };
  if (!raft.isMembershipSettled) return undefined;
  raft.resumeIndex = log.lastIndex;
  return { term, leader, index: log.lastIndex };
}

/** For a new instance. Does nothing if the point is outdated. */
export function resume(raft: RaftState, { term, leader, index }: ResumePoint): void {
  const { log, tracker } = raft;
  if (term !== raft.term || log.applied !== log.lastIndex || !raft.isVoter || !tracker.isVoter(leader)) return;
  if (leader === raft.id) {
    if (index !== log.lastIndex) return;
    resumeLeading(raft, log.lastIndex);
  }
  raft.leader = leader;
  raft.quiescent = true;
}

function resumeLeading(raft: RaftState, index: Index): void {
  raft.role = 'leader';
  raft.termStart = raft.resumeIndex = index;
  raft.round = Math.floor(raft.settings.random() * 2 ** 48);
  for (const [, progress] of raft.tracker.entries()) {
    progress.accept(index);
    progress.becomeReplicate();
    progress.sentCommit = index;
    progress.recentlyActive = true;
  }
}

/** Whether a follower knows of a commit that this leader does not, as when the leader's disk was restored from a copy. */
export const isRolledBack = (raft: RaftState, commit: Index): boolean =>
  raft.resumeIndex >= raft.termStart && commit > readFloor(raft);
