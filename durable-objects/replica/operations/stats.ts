/** What a replica reports to a scrape of `/metrics`. Nothing here runs, or is stored, unless the cluster is scraped. */
import { logPlatformError } from '../../../src/protocol/platform-errors.ts';
import type { ReplicaStats } from '../../../src/protocol/services/stats.ts';
import type { KeyCounts } from '../../keyspace/counts.ts';
import type { Driver } from '../driver/driver.ts';
import type { ReadServer } from '../driver/reads/read-server.ts';
import type { Settings } from '../driver/settings.ts';
import type { WriteCount } from '../sql/write-count.ts';

const COUNTS_KEY = 'key-counts';

export function statsOf(
  { driver, settings, writeCount }: { driver: Driver; settings: Settings; writeCount: WriteCount },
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
    group: driver.group,
    idle: dormant || quiescent,
    revision: scalars.revision,
    compacted: scalars.compacted,
    writes: writeCount.at(scalars.revision),
    databaseBytes,
    quotaBytes: settings.limits(driver.state).storageQuotaBytes,
  };
}

/** The number of keys below each prefix. The result is stored, because a replica is evicted between two scrapes. */
export async function countsOf(
  readServer: ReadServer,
  kv: Pick<SyncKvStorage, 'get' | 'put'>,
  prefixes: readonly string[],
): Promise<number[]> {
  const stored = kv.get<KeyCounts>(COUNTS_KEY);
  const current = await readServer.count(prefixes, stored);
  try {
    if (current.revision !== stored?.revision || prefixes.some((prefix) => !stored.counts.has(prefix)))
      kv.put(COUNTS_KEY, current);
  } catch (error) {
    // A full database must still be scraped.
    logPlatformError('storing object counts', error);
  }
  return prefixes.map((prefix) => current.counts.get(prefix)!);
}
