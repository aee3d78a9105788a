import { expect, test } from 'vitest';
import { elected } from './support/elected.ts';

function quiescent() {
  let chance = 0.5;
  const group = elected(
    [1, 2, 3],
    [],
    () => true,
    () => chance,
  );
  const { cluster } = group;
  cluster.node(1).quiesce();
  group.settle();
  const points = [1, 2, 3].map((id) => cluster.node(id).takeResumePoint());
  const restart = (id: number, random = chance) => {
    chance = random;
    cluster.crash(id);
    cluster.start(id, points[id - 1]);
    return cluster.node(id);
  };
  return { ...group, restart };
}

test('a resumed group reads and commits in its old term, without a further hop', () => {
  const { cluster, restart, hopsUntil, reads, propose } = quiescent();
  for (const id of [1, 2, 3]) expect(restart(id).nextDeadline()).toBeUndefined();
  cluster.node(2).readIndex(7, 0);
  expect(hopsUntil(() => reads.has(7))).toBe(2);
  const index = propose();
  expect(hopsUntil(() => cluster.node(1).commit === index)).toBe(2);
  expect(cluster.node(1).term).toBe(1);
});

test.each(['same', 'next'])('the %s instance stores its first entry before it sends it', (instance) => {
  const { cluster, restart, propose, settle } = quiescent();
  if (instance === 'next') restart(1);
  for (const earlyAppends of [0, 2]) {
    propose();
    expect(cluster.take(1).messages.filter(({ type }) => type === 'append')).toHaveLength(earlyAppends);
    cluster.finish(1);
    settle();
  }
});

test('a later entry outdates the point', () => {
  const { restart, propose, settle } = quiescent();
  propose();
  settle();
  expect(restart(1).isLeader).toBe(false);
});

test('a later term outdates the point', () => {
  const { cluster, restart, hopsUntil } = quiescent();
  cluster.node(2).campaign(0);
  hopsUntil(() => cluster.node(1).term === 2);
  expect(restart(1).isLeader).toBe(false);
});

test.each([0.1, 0.9])('responses to an earlier instance confirm no read (%d)', (random) => {
  const { restart, hop, reads, settle } = quiescent();
  restart(1).readIndex(1, 0);
  hop();
  restart(1, random).readIndex(2, 0);
  hop(({ to }) => to === 1);
  expect(reads.has(2)).toBe(false);
  settle();
  expect(reads.has(2)).toBe(true);
});

test('a leader whose disk was restored from a copy confirms nothing', () => {
  const { cluster, restart, propose, settle, reads } = quiescent();
  propose();
  settle();
  cluster.replica(1).storage = quiescent().cluster.replica(1).storage;
  restart(1).readIndex(1, 0);
  settle();
  expect([reads.has(1), cluster.node(1).isLeader]).toEqual([false, false]);
});
