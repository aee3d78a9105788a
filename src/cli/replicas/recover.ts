/** `gunwale replicas recover`: rebuilds a Raft group that has lost its quorum. */

import type { RecoveryPlan, RecoveryProgress, ReplicaState } from '../../keyspace/admin/recovery.ts';
import { say, UsageError } from '../../local/usage.ts';
import { RECOVERY_GUIDE } from '../../protocol/storage/keyspace.ts';
import type { Client } from '../shared/client.ts';
import { type ConfirmFlags, confirmByName } from '../shared/confirm.ts';

/** The first request may apply a whole log. */
export const RECOVER_TIMEOUT_MS = 120_000;

const STATES: Record<ReplicaState['state'], string> = {
  intact: 'has data',
  missing: 'has lost its storage',
  removed: 'was removed',
  unreachable: 'is unreachable or damaged',
};

function describe({ id, state, standing }: ReplicaState): string {
  return `Replica ${id} ${STATES[state]}${standing ? `, up to log entry ${standing.lastIndex}` : ''}.`;
}

function warning(name: string, { replicas, survivor }: RecoveryPlan): string {
  const { lastWriteAt } = replicas.find(({ id }) => id === survivor)!.standing!;
  const others = replicas.filter(({ id }) => id !== survivor).map(({ id }) => id);
  return [
    `Cluster ${name} will be rebuilt from replica ${survivor}, whose last write is from ${new Date(lastWriteAt).toISOString()}.`,
    'Writes that were acknowledged after that may be lost, revocations of credentials included.',
    `Replicas ${others.join(', ')} will be erased, also if they return later. All watches will end, and clients will list again.`,
  ].join('\n');
}

/** `operator` has the operator's token and the cluster's URL. Returns the new members, or nothing in a dry run. */
export async function recover(
  operator: Client,
  { name, shard, yes, dryRun }: { name: string; shard: string } & ConfirmFlags,
): Promise<RecoveryProgress['members'] | undefined> {
  const path = `/gunwale/shards/${encodeURIComponent(shard)}/recovery`;
  const plan = await operator.json<RecoveryPlan>('GET', path);
  for (const replica of plan.replicas) say(describe(replica));
  if (plan.action === 'restore')
    throw new UsageError(`No replica of cluster ${name} has data: restore a snapshot or a backup (${RECOVERY_GUIDE}).`);
  if (plan.action === 'none')
    throw new UsageError(`Cluster ${name} has a quorum. To repair one replica, run "gunwale replicas replace ID".`);
  if (plan.action === 'resume') say('An earlier recovery continues.');
  else {
    say(warning(name, plan));
    if (!yes && !dryRun) await confirmByName(name);
  }
  if (dryRun) return void say('Dry run: nothing was changed.');
  let body: { survivor?: number | undefined } = plan.action === 'recover' ? { survivor: plan.survivor } : {};
  for (let last = ''; ; body = {}) {
    const { members, pending } = await operator.json<RecoveryProgress>('POST', path, body);
    if (pending === undefined) return members;
    if (pending !== last) say(`The cluster serves again; ${pending}.`);
    last = pending;
  }
}
