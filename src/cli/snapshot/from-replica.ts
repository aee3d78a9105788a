/** `gunwale snapshot save --from-replica`. */

import { MAIN } from '../../keyspace/shared/shards.ts';
import { UsageError } from '../../local/usage.ts';
import { ORIGINS_HEADER } from '../../management/snapshots/format.ts';
import type { ShardOrigin } from '../../protocol/storage/replica-view.ts';
import type { Client } from '../shared/client.ts';
import { clusterName } from '../shared/management.ts';
import { say } from '../shared/output.ts';
import { clusterUrl } from '../shared/target.ts';
import type { SnapshotSource } from './source.ts';

export function describeOrigin({ shard, replica }: ShardOrigin): string {
  if (replica === undefined) return `Warning: no replica of shard ${shard} has data, so its objects are left out.`;
  const { id, lastWriteAt, unconfirmed, mostAdvanced } = replica;
  const subject = `Replica ${id}${shard === MAIN ? '' : ` of shard ${shard}`}`;
  if (unconfirmed === undefined) return `${subject} has every acknowledged write, as a quorum has confirmed.`;
  return (
    `${subject} has the writes up to ${new Date(lastWriteAt).toISOString()} (log entry ${unconfirmed.index}). ` +
    'Without a quorum, later ones may be missing, and its last ones may not have been acknowledged.' +
    (mostAdvanced === id ? '' : ` The most advanced replica is ${mostAdvanced}.`)
  );
}

/** `operator` has the operator's token and the URL of any cluster of the deployment. */
export function fromReplica(operator: Client, name: string, id: string): SnapshotSource {
  if (!/^[1-9]\d{0,8}$/.test(id))
    throw new UsageError(`${JSON.stringify(id)} is not a replica id: --from-replica takes a number from 1.`);
  const cluster = operator.at(clusterUrl(operator.target.server, clusterName(name)));
  return {
    label: `replica ${id} of ${name}`,
    // `system` may have no quorum either.
    identify: async () => ({ name }),
    async open() {
      const { headers, body } = await cluster.transfer('GET', `/gunwale/replicas/${id}/snapshot`);
      for (const origin of JSON.parse(String(headers[ORIGINS_HEADER] ?? '[]')) as ShardOrigin[])
        say(describeOrigin(origin));
      return body;
    },
  };
}
