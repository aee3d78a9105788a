import { describe, expect, test } from 'vitest';
import type { Message } from '../../../../durable-objects/raft/types.ts';
import { elected } from './support/elected.ts';

describe.each([
  { group: 'three voters', make: () => elected(), at: 2, commit: 1, read: 2 },
  { group: 'five voters', make: () => elected([1, 2, 3, 4, 5]), at: 2, commit: 3, read: 4 },
  { group: 'a learner', make: () => elected([1, 2, 3], [4]), at: 4, commit: 3, read: 4 },
  { group: 'older code', make: () => elected([1, 2, 3], [], () => false), at: 2, commit: 3, read: 4 },
  { group: 'a joint membership', make: joint, at: 2, commit: 3, read: 4 },
])('with $group', ({ make, at, commit, read }) => {
  test(`a follower commits after ${commit} hops`, () => {
    const { cluster, hopsUntil, propose } = make();
    const index = propose();
    expect(hopsUntil(() => cluster.node(at).commit === index)).toBe(commit);
  });

  test(`a follower reads after ${read} hops`, () => {
    const { cluster, hopsUntil, reads } = make();
    cluster.node(at).readIndex(7, 0);
    expect(hopsUntil(() => reads.has(7))).toBe(read);
  });
});

function joint() {
  const group = elected([1, 2, 3], [4]);
  const steps = [
    { type: 'add-voter', id: 4 },
    { type: 'remove', id: 3 },
  ] as const;
  group.cluster.node(1).proposeMembership({ steps: [...steps], autoLeave: false }, 0);
  group.settle();
  expect(group.cluster.node(1).status().membership.votersOutgoing).toEqual([1, 2, 3]);
  return group;
}

test('the leader sends as many messages for a write as without pairs', () => {
  const count = ({ cluster, hop, propose }: ReturnType<typeof elected>) => {
    const sent = new Set<Message>();
    propose();
    for (let hops = 0; hops < 6; hops++) hop((message) => sent.add(message).size > 0);
    expect(cluster.running().map(({ node }) => node!.commit)).toEqual([2, 2, 2]);
    return [...sent].filter(({ from }) => from === 1).length;
  };
  expect([count(elected()), count(elected([1, 2, 3], [], () => false))]).toEqual([4, 4]);
});

test('the leader announces nothing that it has not stored', () => {
  const { cluster, propose } = elected();
  propose();
  cluster.take(1);
  expect(cluster.inFlight.map(({ type }) => type)).toEqual(['append', 'append']);
});

test.each(['in order', 'reversed'])('a follower commits nothing that it has not stored: messages %s', (order) => {
  const { cluster, propose, work } = elected();
  const index = propose();
  work(1);
  const messages = cluster.pick(({ to }) => to === 2);
  for (const message of order === 'reversed' ? messages.reverse() : messages) cluster.node(2).step(message, 0);
  expect(cluster.node(2).commit).toBe(index - 1);
  work(2);
  expect(cluster.node(2).commit).toBe(index);
});

test.each([1, 3])('a read at replica %i covers what only another follower knows to be committed', (id) => {
  const { cluster, propose, hop, reads } = elected();
  const index = propose();
  hop(({ to }) => to === 2);
  expect([cluster.node(1).commit, cluster.node(2).commit]).toEqual([index - 1, index]);
  cluster.pick(() => true);
  cluster.node(id).readIndex(7, 0);
  hop();
  hop();
  expect(reads.get(7)?.index).toBe(index);
});

test('a change of members is not announced', () => {
  const { cluster, work } = elected([1, 2, 3], [4]);
  cluster.node(1).proposeMembership({ steps: [{ type: 'add-voter', id: 4 }] }, 0);
  work(1);
  expect(cluster.inFlight.filter(({ type }) => type === 'stored')).toEqual([]);
});

test('an announcement ends with its term', () => {
  const { cluster, propose, work, hop } = elected();
  const index = propose();
  work(1);
  cluster.node(2).step(cluster.pick(() => true).find(({ type, to }) => type === 'stored' && to === 2)!, 0);
  cluster.cut.add(1);
  cluster.now = 5_000;
  cluster.node(3).campaign(cluster.now);
  for (let hops = 0; hops < 5; hops++) hop();
  expect(cluster.node(2).status()).toMatchObject({ leader: 3, lastIndex: index, commit: index - 1 });
});

test('an announcement commits no entry of an earlier term', () => {
  const { cluster, propose, hop } = elected();
  const index = propose();
  hop(({ type, to }) => type === 'append' && to === 2);
  cluster.node(2).step({ type: 'stored', from: 3, to: 2, term: 2, index: index + 1 }, 0);
  expect(cluster.node(2).status()).toMatchObject({ lastIndex: index, commit: index - 1 });
});

test('a new leader confirms no read before its first entry is committed', () => {
  const { cluster, propose, hop, reads, settle } = elected();
  const index = propose();
  hop();
  // Replica 2 has committed the entry, and forgets that.
  cluster.crash(1);
  cluster.crash(2);
  cluster.pick(() => true);
  cluster.start(1);
  cluster.start(2);
  cluster.now = 5_000;
  cluster.node(1).campaign(cluster.now);
  for (let hops = 0; hops < 5; hops++) hop();
  cluster.pick(({ type }) => type === 'append-response');
  cluster.node(3).readIndex(7, cluster.now);
  hop();
  hop();
  expect(reads.has(7)).toBe(false);
  cluster.now += 200;
  cluster.node(1).tick(cluster.now);
  settle();
  expect(reads.get(7)?.index).toBe(index + 1);
});

test('rounds overlap at their spacing, and each confirms only its own reads', () => {
  const { cluster, work, hop, reads } = elected();
  const leader = cluster.node(1);
  leader.setReadRoundSpacing(10);
  leader.readIndex(1, 0);
  work(1);
  leader.readIndex(2, 4);
  expect([leader.hasReady(), leader.nextDeadline()]).toEqual([false, 10]);
  leader.tick(10);
  const ofRound = (round: number) => (message: Message) => 'round' in message && message.round === round;
  for (const round of [1, 2]) {
    hop(ofRound(round));
    hop(ofRound(round));
    expect([...reads.keys()]).toEqual([1, 2].slice(0, round));
  }
});
