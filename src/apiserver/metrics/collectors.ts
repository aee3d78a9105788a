/** Families that are built from current state at each scrape. */

import type { ReplicaReport } from '../../keyspace/admin/replica-stats.ts';
import { type Features, gateSpecs, isEnabled } from '../../machinery/api/features.ts';
import { type Release, releaseOf } from '../../machinery/api/releases.ts';
import { versionInfo } from '../../machinery/api/version.ts';
import type { ProcessStats } from '../../protocol/services/process-stats.ts';
import type { QueueStats, ReplicaStats } from '../../protocol/services/stats.ts';
import { type Family, Series } from './prometheus.ts';

export interface ShardReport {
  shard: string;
  replicas: ReplicaReport[];
  counts: ObjectCount[];
}

interface ObjectCount {
  group: string;
  resource: string;
  /** -1 if it could not be read, as in kube-apiserver. */
  count: number;
}

/** `value` returns undefined for what was not measured, which leaves out the series. */
type Column<T> = readonly [name: string, help: string, value: (row: T) => number | boolean | undefined];

/** One family per column, with one series per row. */
function table<T>(rows: readonly T[], labels: Record<string, (row: T) => string>, ...columns: Column<T>[]): Family[] {
  return columns.map(([name, help, read]) => {
    const series = new Series(name.endsWith('_total') ? 'counter' : 'gauge', name, help, Object.keys(labels), true);
    for (const row of rows) {
      const [values, value] = [Object.values(labels).map((label) => label(row)), read(row)];
      if (value !== undefined) series.set(values, Number(value));
    }
    return series;
  });
}

function highest({ replicas }: ShardReport, field: keyof ReplicaStats): number | undefined {
  const values = replicas.flatMap(({ stats }) => (stats ? Number(stats[field]) : []));
  return values.length === 0 ? undefined : Math.max(...values);
}

export function replicaFamilies(shards: readonly ShardReport[]): Family[] {
  const rows = shards.flatMap((group) => group.replicas.map((replica) => ({ ...replica, group })));
  const learnersOf = ({ replicas }: ShardReport) =>
    replicas.flatMap(({ stats }) => stats ?? []).sort((a, b) => b.applied - a.applied)[0]?.learners;
  return table(
    rows,
    { replica: ({ id }) => String(id), shard: ({ group }) => group.shard },
    ['gunwale_raft_replica_up', 'Whether the replica responded.', ({ up }) => up],
    ['gunwale_raft_is_voter', '0 for a learner.', ({ id, group }) => !learnersOf(group)?.includes(id)],
    ['gunwale_raft_is_leader', 'Whether the replica is the leader.', ({ id, stats }) => stats && stats.leader === id],
    ['gunwale_raft_has_leader', 'Whether the replica knows a leader.', ({ stats }) => stats && stats.leader !== 0],
    ['gunwale_raft_idle', 'Whether the replica is idle, and so needs no leader.', ({ stats }) => stats?.idle],
    ['gunwale_raft_term', 'The current term.', ({ stats }) => stats?.term],
    ['gunwale_raft_commit_index', 'The last log entry known to be committed.', ({ stats }) => stats?.commit],
    ['gunwale_raft_applied_index', 'The last log entry applied.', ({ stats }) => stats?.applied],
    [
      'gunwale_raft_lag_entries',
      "The shard's highest commit index minus the applied index.",
      ({ stats, group }) => stats && highest(group, 'commit')! - stats.applied,
    ],
    ['gunwale_storage_size_bytes', 'Size of the database.', ({ stats }) => stats?.databaseBytes],
    ['gunwale_storage_quota_bytes', 'Size at which writes are rejected.', ({ stats }) => stats?.quotaBytes],
    ['gunwale_storage_revision', 'The newest resourceVersion.', ({ stats }) => stats?.revision],
    ['gunwale_storage_compacted_revision', 'History before this revision is gone.', ({ stats }) => stats?.compacted],
  );
}

export function storageFamilies(shards: readonly ShardReport[], gates: Features): Family[] {
  const counts = shards.flatMap((shard) => shard.counts);
  const objects = (name: string): Column<ObjectCount> => [name, 'Stored objects; -1 if unknown.', ({ count }) => count];
  const qualified = ({ group, resource }: ObjectCount) => (group === '' ? resource : `${resource}.${group}`);
  return [
    ...table(
      counts,
      { group: (row) => row.group, resource: (row) => row.resource },
      objects('apiserver_resource_objects'),
    ),
    ...(isEnabled(gates, 'StorageObjectsMetricHidden')
      ? []
      : table(counts, { resource: qualified }, objects('apiserver_storage_objects'))),
    ...table(shards, { storage_cluster_id: (shard) => `etcd-${shards.indexOf(shard)}` }, [
      'apiserver_storage_size_bytes',
      "Size of a shard's largest database.",
      (shard) => highest(shard, 'databaseBytes'),
    ]),
  ];
}

export function apiServiceFamilies(services: readonly { name: string; available: boolean }[]): Family[] {
  return table(services, { name: ({ name }) => name }, [
    'aggregator_unavailable_apiservice',
    'Whether an APIService is unavailable.',
    ({ available }) => !available,
  ]);
}

export function queueFamilies(queues: readonly QueueStats[]): Family[] {
  return table(
    queues,
    { name: ({ name }) => name },
    ['workqueue_depth', 'Items that are due and have not started.', (queue) => queue.depth],
    ['workqueue_longest_running_processor_seconds', 'Age of the oldest run.', (queue) => queue.longestSeconds],
    ['workqueue_unfinished_work_seconds', 'Total age of the runs in progress.', (queue) => queue.unfinishedSeconds],
  );
}

export function processFamilies(stats: ProcessStats | undefined): Family[] {
  return table(
    stats ? [stats] : [],
    {},
    ['process_cpu_seconds_total', 'CPU time of the local processes.', (row) => row.cpuSeconds],
    ['process_open_fds', 'File descriptors of the local processes.', (row) => row.openFiles],
    ['process_resident_memory_bytes', 'Resident memory of the local processes.', (row) => row.residentBytes],
    ['process_virtual_memory_bytes', 'Address space of the local processes.', (row) => row.virtualBytes],
  );
}

export function startTimeFamilies(startedAtMs: number): Family[] {
  return table([startedAtMs], {}, ['process_start_time_seconds', 'Unix time when counting began.', (ms) => ms / 1000]);
}

export function telemetryFamilies(isUp: boolean): Family[] {
  return table([isUp], {}, ['gunwale_telemetry_up', 'Whether the sums over all isolates could be read.', Number]);
}

const BUILD_FIELDS = [
  'buildDate',
  'compiler',
  'gitCommit',
  'gitTreeState',
  'gitVersion',
  'goVersion',
  'major',
  'minor',
  'platform',
];

export function buildFamilies(release: Release): Family[] {
  const labels = BUILD_FIELDS.map((field) => field.replace(/[A-Z]/g, '_$&').toLowerCase());
  const series = new Series('gauge', 'kubernetes_build_info', 'Always 1; the labels are those of /version.', labels);
  series.set(
    BUILD_FIELDS.map((field) => String(versionInfo(release)[field])),
    1,
  );
  return [series];
}

export function featureFamilies(gates: Features | undefined): Family[] {
  const rows = [
    { name: 'AllAlpha', stage: 'ALPHA', enabled: gates?.featureGates?.AllAlpha ?? false },
    { name: 'AllBeta', stage: 'BETA', enabled: gates?.featureGates?.AllBeta ?? false },
    ...[...gateSpecs(releaseOf(gates))].map(([name, { stage }]) => ({ name, stage, enabled: isEnabled(gates, name) })),
  ];
  return table(rows, { name: ({ name }) => name, stage: ({ stage }) => (stage === 'GA' ? '' : stage) }, [
    'kubernetes_feature_enabled',
    'Whether a feature gate is on.',
    ({ enabled }) => enabled,
  ]);
}

export function healthFamilies(checks: readonly { name: string; type: string; passed: boolean }[]): Family[] {
  return table(checks, { name: ({ name }) => name, type: ({ type }) => type }, [
    'kubernetes_healthcheck',
    'Whether a health check passes.',
    ({ passed }) => passed,
  ]);
}
