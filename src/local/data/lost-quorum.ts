/** Tells at a start whether a shard of `default` or `system` has lost its quorum, which waiting does not repair. */

import type { RecoveryPlan } from '../../keyspace/admin/recovery.ts';
import { MAIN } from '../../keyspace/shared/shards.ts';
import type { Get } from '../../management/check/read.ts';
import { commandName } from '../usage.ts';

/** A replica that does not respond may be starting, or damaged. */
const DAMAGED_AFTER_MS = 15_000;

/** `entry` is `CLUSTER/SHARD`. Returns what to tell the operator, or undefined if the shard has a quorum or may get one. */
export async function lostQuorum(
  get: Get,
  entry: string,
  waitedMs: number,
  flags: string,
): Promise<string | undefined> {
  const [name, shard] = entry.split('/');
  const path = `/clusters/${name}/gunwale/shards/${shard}/recovery`;
  const plan = (await get(path).catch(() => undefined)) as RecoveryPlan | undefined;
  if (plan?.action !== 'recover' && plan?.action !== 'restore') return undefined;
  const failed = plan.replicas.filter(({ state }) => state !== 'intact');
  if (waitedMs < DAMAGED_AFTER_MS && failed.some(({ state }) => state === 'unreachable')) return undefined;
  const target = `${name === 'default' ? '' : ` --cluster ${name}`}${shard === MAIN ? '' : ` --shard ${shard}`}`;
  const remedy =
    plan.action === 'recover'
      ? `While the server runs, rebuild it from replica ${plan.survivor}: ${commandName()} replicas recover${target}${flags}`
      : `No replica has its data: put the files back, or run "${commandName()} backup restore FILE --cluster ${name}${flags}".`;
  const ids = failed.map(({ id }) => id).join(', ');
  return `Cluster ${name} does not serve: the storage of replicas ${ids} is missing or damaged. ${remedy}`;
}
