import { describe, expect, test } from 'vitest';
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

describe('an entry that is a resume point', () => {
  /** Replica 1 has stored one entry, and sent it. */
  function marked() {
    const group = elected();
    const { cluster } = group;
    cluster.node(1).quiesce();
    group.settle();
    const point = cluster.node(1).takeResumePoint();
    cluster.crash(1);
    cluster.start(1, point, { resumesAtEntries: () => true });
    const index = group.propose();
    const { mark } = cluster.take(1);
    cluster.finish(1);
    const restart = () => {
      cluster.crash(1);
      cluster.start(1, { term: 1, leader: 1, index, replicated: mark!.commit });
    };
    return { ...group, index, mark, restart };
  }

  test('keeps the next one from being sent before it is stored', () => {
    const { cluster, mark, index, propose, settle } = marked();
    expect(mark).toEqual({ commit: index - 1, resumes: true });
    settle();
    propose();
    expect(cluster.take(1).messages.filter(({ type }) => type === 'append')).toEqual([]);
  });

  test('is not taken as committed, but sent again', () => {
    const { cluster, index, restart, settle } = marked();
    cluster.pick(() => true);
    restart();
    cluster.take(1);
    cluster.finish(1);
    expect(cluster.node(1).commit).toBe(index - 1);
    settle();
    expect([1, 2, 3].map((id) => cluster.node(id).commit)).toEqual([index, index, index]);
  });

  test('is covered by a read, because a follower may have committed it', () => {
    const { cluster, index, restart, hop, reads } = marked();
    hop();
    expect(cluster.node(2).commit).toBe(index);
    cluster.pick(() => true);
    restart();
    cluster.node(1).readIndex(1, 0);
    for (let i = 0; i < 2; i++) hop(({ type }) => type.startsWith('heartbeat'));
    expect(reads.get(1)?.index).toBe(index);
  });
});

test('a follower marks an entry as committed only if its leader has stored it', () => {
  const { cluster, propose, work } = elected();
  const index = propose();
  work(1);
  const marks = [2, 3].map((id) => {
    const sent = cluster.pick(({ to, type }) => to === id && (type === 'append' || id === 3));
    for (const message of sent) cluster.node(id).step(message, 0);
    return cluster.take(id).mark?.commit;
  });
  expect(marks).toEqual([index - 1, index]);
});
