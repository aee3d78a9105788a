import { expect, test } from 'vitest';
import { Hub } from '../../../../durable-objects/keyspace/watch.ts';
import { decodeFrame } from '../../../../src/protocol/wire/watch.ts';
import { Group, putBatch } from './group.ts';

const LEASE = '/registry/leases/default/a';

test('a watch that continues just after the replica fell asleep learns the revision', async () => {
  const group = new Group([1]);
  await group.put('/a/1');
  const { state } = await group.leader();
  const cursor = state.scalars.revision;
  const frames: Uint8Array[] = [];
  const none = () => undefined;
  // A new instance: its streams arrive a round trip after the write that makes it ask for them.
  const hub = new Hub(state, { send: (_, frame) => frames.push(frame), end: none, wake: none, complete: none });
  await group.put('/b/1');
  hub.catchUp(group.now, true);
  hub.open('w', '/a/', undefined, { phase: 'events', revision: cursor });
  hub.pump();
  hub.catchUp(group.now, true);
  expect(frames.map(decodeFrame)).toMatchObject([{ type: 'progress', revision: state.scalars.revision }]);
});

test('entries that replace those in doubt do not count as background writes', async () => {
  const group = new Group([1, 2, 3]);
  group.isSpread = true;
  const old = await group.leader();
  const { id, term } = old.status();
  await group.pass(5_000);
  for (let i = 0; i < 3; i++) await group.put(LEASE).then(() => group.pass(500));
  group.transit = () => Promise.reject(new Error('cut off'));
  for (let i = 0; i < 2; i++) {
    old.propose(group.encode(putBatch(LEASE)), 0).catch(() => undefined);
    await group.pass(20);
  }
  old.stop();
  group.start(id);
  const { driver } = group.members.get(id)!;
  expect(driver.lacksOnlyBackgroundWrites).toBe(true);
  // The next leader's first entry and a change of policy take the two places.
  const last = driver.status().lastIndex;
  const from = id === 1 ? 2 : 1;
  const other = new Group([1]);
  await other.put('/registry/clusterrolebindings/admin');
  const source = await other.leader();
  const { data } = source.entry(source.status().lastIndex)!;
  const entries = [new Uint8Array(0), data].map((data, i) => ({
    index: last - 1 + i,
    term: term + 1,
    type: 'normal' as const,
    data,
  }));
  const append = { prevIndex: last - 2, prevTerm: term, entries, commit: last - 1, pipelined: false };
  await driver.step([{ type: 'append', from, to: id, term: term + 1, ...append }]);
  expect(driver.entry(last)!.term).toBe(term + 1);
  expect(driver.state.scalars.applied).toBe(last - 1);
  expect(driver.lacksOnlyBackgroundWrites).toBe(false);
});
