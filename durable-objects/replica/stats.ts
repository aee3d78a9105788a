import type { ReplicaStats } from '../../src/protocol/stats.ts';
import type { Driver } from './driver.ts';
import type { Settings } from './settings.ts';

export function statsOf(
  { driver, settings }: { driver: Driver; settings: Settings },
  databaseBytes: number,
  dormant: boolean,
): ReplicaStats {
  const { leader, term, commit, applied, quiescent, membership, scalars } = driver.status();
  const { voters, votersOutgoing, learners } = membership;
  return {
    leader,
    term,
    commit,
    applied,
    voters,
    votersOutgoing,
    learners,
    layout: driver.layout.current,
    idle: dormant || quiescent,
    revision: scalars.revision,
    compacted: scalars.compacted,
    databaseBytes,
    quotaBytes: settings.limits(driver.state).storageQuotaBytes,
  };
}
