import { expect, it } from 'vitest';
import { decodeFrame } from '../../../../durable-objects/raft/codec.ts';
import type { RawNode } from '../../../../durable-objects/raft/node.ts';
import { ReadIndexQueue } from '../../../../durable-objects/replica/driver/reads/read-index-queue.ts';
import { Reader } from '../../../../src/protocol/wire/bytes.ts';
import { Group } from './group.ts';

it('answers a read no sooner than the index that was confirmed for it is applied', async () => {
  const reads = new ReadIndexQueue({ readIndex: () => ({ ok: true }) } as unknown as RawNode, 0);
  const answered: number[] = [];
  for (const read of [1, 2]) {
    void reads.add().then(() => answered.push(read));
    reads.ask(0);
  }
  const settle = async (confirmed: Parameters<ReadIndexQueue['settle']>[0], applied: number) => {
    reads.settle(confirmed, [], applied);
    await new Promise((resolve) => setImmediate(resolve));
    return answered;
  };
  expect(await settle([{ context: 1, index: 5 }], 4)).toEqual([]);
  expect(await settle([{ context: 2, index: 6 }], 5)).toEqual([1]);
  expect(await settle([], 6)).toEqual([1, 2]);
  expect(reads.pending).toBe(false);
});

function confirmsRead(frame: Uint8Array): boolean {
  const reader = new Reader(frame, 1);
  reader.skip();
  return decodeFrame(reader.rest()).some(({ type }) => type === 'read-index-response');
}

it('does not confirm a read with a response from before a restart', async () => {
  const group = new Group([1, 2, 3]);
  await group.put('/registry/old');
  await group.keepAwake();
  const { leader } = await group.leader();
  const follower = (leader % 3) + 1;
  const results: string[] = [];
  const read = () => {
    const { driver } = group.members.get(follower)!;
    void driver.readBarrier
      .linearizable()
      .then(() => results.push(driver.state.get('/registry/new') ? 'fresh' : 'stale'));
    return group.pass(50);
  };
  const held: Uint8Array[] = [];
  group.transit = async (_from, _to, frame) => {
    if (!confirmsRead(frame)) return;
    held.push(frame);
    throw new Error('held');
  };
  await read();
  expect(held).toHaveLength(1);
  group.start(follower);
  await group.pass(400);

  const partition = Promise.withResolvers<void>();
  group.transit = async (from, to) => ([from, to].includes(follower) ? partition.promise : undefined);
  await group.put('/registry/new');
  await read();
  await group.members.get(follower)!.transport.serve(leader, held[0]!);
  await group.pass(50);
  partition.resolve();
  await group.pass(400);
  expect(results).toEqual(['fresh']);
});
