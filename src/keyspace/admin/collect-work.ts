import { enqueue } from '../../protocol/services/controller-work.ts';
import { EPOCH_KEY, inEpoch } from '../../protocol/storage/epoch.ts';
import type { Operation } from '../../protocol/storage/keyspace.ts';
import type { KeyspaceView } from '../shared/view.ts';

const ROWS = 1_000;
const MAX_BATCHES = 20;

/**
 * Moves a shard's outbox rows to `main`, at least once. The controllers read only that outbox, so no other shard can stop
 * them. The shard's leader asks again for what is left.
 */
export async function collectWork({ records: keyspace, replicas }: KeyspaceView, shard: string): Promise<void> {
  const outbox = replicas.outboxOf(shard);
  if (outbox === undefined) return;
  const [epoch] = (await keyspace.get([EPOCH_KEY], { type: 'leader' })).records;
  for (let batch = 0; batch < MAX_BATCHES; batch++) {
    const rows = await outbox.work(ROWS);
    if (rows.length === 0) return;
    const work = enqueue(rows.map(({ loop, item }) => ({ loop, item })));
    const operations = [work, ...rows.map(({ id }): Operation => ({ type: 'done', id }))];
    const { ok } = await keyspace.propose({ conditions: [inEpoch(epoch?.modRevision ?? 0)], operations });
    if (!ok || rows.length < ROWS) return;
  }
}
