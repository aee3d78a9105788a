import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Outcome, StateMachine } from '../../../../durable-objects/keyspace/state.ts';
import { SqlStorage } from '../../../../durable-objects/replica/sql/storage.ts';
import { encodeEntry, encodeProposal, KIND, proposalId } from '../../../../src/protocol/storage/commands.ts';
import {
  type Condition,
  type Operation,
  PLAIN_META,
  type WorkItem,
} from '../../../../src/protocol/storage/keyspace.ts';
import { memorySql } from '../../../support/sqlite.ts';
import { Group } from './group.ts';

const ROLE = '/registry/roles/a/role';

const put = (key: string, work: WorkItem[] = [], bytes = 10, terms: string[] = []): Operation & { type: 'put' } => ({
  type: 'put',
  key,
  value: new Uint8Array(bytes),
  meta: { ...PLAIN_META, terms },
  work,
});
const item = (name: string, ifTerm?: string): WorkItem => ({
  loop: 'garbage-collector',
  item: name,
  ...(ifTerm && { ifTerm }),
});
const range = (length: number): number[] => Array.from({ length }, (_, i) => i);

async function started() {
  const group = new Group([1, 2, 3]);
  const leader = await group.leader();
  await group.pass(50);
  const proposal = (operations: Operation[], conditions: Condition[] = [], policy?: number, time = group.now) =>
    encodeProposal(proposalId(time, crypto.getRandomValues(new Uint8Array(8))), { conditions, operations }, policy);
  const create = (key: string, work?: WorkItem[], bytes?: number) =>
    proposal([put(key, work, bytes)], [{ type: 'absent', key }]);
  const start = (proposals: Uint8Array[]) =>
    Promise.all(proposals.map((each) => leader.propose(each, 0).catch(({ status }) => status as string)));
  /** Proposes all before the leader's next step. */
  const together = async (proposals: Uint8Array[]) => {
    const before = leader.status().lastIndex;
    const [outcomes] = await Promise.all([start(proposals), group.pass(50)]);
    return { outcomes: outcomes.map(brief), entries: leader.status().lastIndex - before };
  };
  return { group, leader, proposal, create, start, together };
}

const brief = (outcome: Outcome | string) =>
  typeof outcome === 'string' ? outcome : outcome.type === 'done' ? outcome.revisions.join() : outcome.type;

describe('proposals that arrive together', () => {
  it('share one entry and its work items, and each has its own revision', async () => {
    const { group, create, together } = await started();
    const creates = range(32).map((i) => create(`/${i}`, [item('a'), item('b'), item('c')]));
    const revisions = range(32).map((i) => String(i + 1));
    expect(await together(creates)).toEqual({ outcomes: revisions, entries: 1 });
    await group.pass(300);
    for (const { driver } of group.members.values())
      expect(driver.state.work(100).map((row) => row.item)).toEqual(['a', 'b', 'c']);
    expect((await together(creates)).outcomes).toEqual(revisions);
  });

  it('keep a work item whose twin has a term that no record carries', async () => {
    const { leader, proposal, together } = await started();
    const items = [item('a', 'none'), item('a'), item('a', 'some'), item('b', 'none'), item('b', 'some')];
    const puts = [...items, ...items].map((each, i) => proposal([put(`/${i}`, [each], 1, ['some'])]));
    expect((await together(puts)).entries).toBe(1);
    expect(leader.state.work(100).map((row) => row.item)).toEqual(['a', 'b']);
  });

  it('follow a proposal of several operations', async () => {
    const { proposal, create, together } = await started();
    await together([create('/old')]);
    const several = proposal([put('/a'), { type: 'done', id: 1 }, put('/b')]);
    const outcome = await together([several, create('/c'), proposal([{ type: 'delete', key: '/old' }])]);
    expect(outcome).toEqual({ outcomes: ['2,2,3', '4', '5'], entries: 1 });
  });

  it('fill entries up to a count and a size', async () => {
    const { create, together } = await started();
    expect((await together(range(257).map((i) => create(`/small/${i}`)))).entries).toBe(2);
    expect((await together(range(6).map((i) => create(`/large/${i}`, [], 200 << 10)))).entries).toBe(3);
  });

  it('see the expiry of a record that is not applied yet', async () => {
    const { group, leader, proposal, create, start, together } = await started();
    await together([proposal([{ ...put('/brief'), ttlSeconds: 1 }])]);
    await group.keepAwake();
    const { lastIndex } = leader.status();
    const slow = Promise.withResolvers<void>();
    group.transit = async () => (leader.status().lastIndex > lastIndex ? slow.promise : undefined);
    while (leader.status().lastIndex === lastIndex) await group.pass(10);
    expect(leader.state.get('/brief')).toBeDefined();
    const outcomes = start([create('/a'), proposal([put('/b')], [{ type: 'exists', key: '/brief' }])]);
    await group.pass(10);
    slow.resolve();
    await group.pass(50);
    expect((await outcomes).map(brief)).toEqual(['3', 'failed']);
  });

  it('are reported by a follower that awaits them', async () => {
    const { group, leader, create, together } = await started();
    const follower = [...group.members.values()].find(({ driver }) => driver !== leader)!.driver;
    const creates = [create('/a'), create('/b')];
    const id = String.fromCharCode(...creates[1]!.subarray(0, 12));
    const awaited = follower.outcomeOf({ id, policyRevision: undefined });
    expect((await together(creates)).entries).toBe(1);
    await group.pass(300);
    expect(brief(await awaited)).toBe('2');
  });

  it('are known to be unapplied if the leader is deposed or stopped before its step', async () => {
    for (const end of ['deposed', 'stopped']) {
      const { leader, create, start } = await started();
      const { id, term, lastIndex } = leader.status();
      const outcomes = start([create('/a'), create('/b')]);
      for (const _ of range(10)) await Promise.resolve();
      const from = (id % 3) + 1;
      if (end === 'stopped') leader.stop();
      else
        await leader.step([{ type: 'heartbeat', from, to: id, term: term + 1, commit: 0, round: 0, quiesce: false }]);
      expect([await outcomes, leader.status().lastIndex]).toEqual([['notLeader', 'notLeader'], lastIndex]);
    }
  });
});

describe('on seeded batches', () => {
  const key = fc.constantFrom(ROLE, ...range(12).map((i) => `/${i}`));
  const work = fc.array(fc.constantFrom(item('a'), item('b'), item('c', 'none')), { maxLength: 2 });
  const operation = fc.oneof(
    { weight: 4, arbitrary: fc.tuple(key, work).map(([name, items]): Operation => put(name, items)) },
    fc.record({ type: fc.constant('delete' as const), key, work }),
  );
  const wish = fc.record({
    operations: fc.oneof(
      { weight: 5, arbitrary: operation.map((one) => [one]) },
      fc.array(operation, { maxLength: 3 }),
    ),
    tests: fc.array(fc.record({ key, isCurrent: fc.nat(7).map(Boolean) }), { maxLength: 2 }),
    policy: fc.constantFrom(undefined, undefined, 0, 0, -1),
    ageMs: fc.nat(20).map((n) => (n === 7 ? 400_000 : 0)),
    /** Repeats the proposal that many before it. */
    retries: fc.constantFrom(0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 3, 8),
  });
  /** While a step's entries are not committed, the next one's are appended behind them. */
  const steps = fc.array(fc.record({ wishes: fc.array(wish, { maxLength: 8 }), commits: fc.boolean() }), {
    minLength: 8,
  });

  const shown = (outcome: Outcome | string | undefined) =>
    typeof outcome === 'object' && outcome.type === 'done'
      ? [outcome.revisions, outcome.previous.map((version) => version?.revision)]
      : typeof outcome === 'object' && outcome.type === 'failed'
        ? [outcome.failed, outcome.current?.revision]
        : outcome && brief(outcome);
  const summary = (state: StateMachine) => {
    const { revision, digest, policy } = state.scalars;
    return { revision, digest, policy, work: new Set(state.work(1_000).map((row) => row.item)) };
  };

  it('outcomes and state equal those of one entry for each proposal', { timeout: 60_000 }, async () => {
    let saved = 0;
    for (const sample of await fc.sample(steps, { seed: 1, numRuns: 40 })) {
      const { group, leader, proposal, start } = await started();
      const alone = new StateMachine(new SqlStorage(memorySql()));
      const { lastIndex } = leader.status();
      const [sent, expected, outcomes] = [[] as Uint8Array[], [] as unknown[], [] as Promise<(Outcome | string)[]>[]];
      let gate = Promise.withResolvers<void>();
      group.transit = () => gate.promise;
      for (const [i, { wishes, commits }] of sample.entries()) {
        const from = sent.length;
        for (const { operations, tests, policy, ageMs, retries } of wishes) {
          const conditions = tests.map(({ key: name, isCurrent }): Condition => {
            const revision = leader.state.get(name)?.revision;
            if (revision === undefined) return { type: isCurrent ? 'absent' : 'exists', key: name };
            return { type: 'revision', key: name, revision: isCurrent ? revision : revision - 1 };
          });
          const under = policy === undefined ? undefined : Math.max(0, leader.state.scalars.policy + policy);
          const next = sent[sent.length - retries] ?? proposal(operations, conditions, under, group.now - ageMs);
          expected.push(shown(alone.apply(sent.push(next), encodeEntry(KIND.batch, group.now, next))));
        }
        outcomes.push(start(sent.slice(from)));
        await group.pass(10);
        if (!commits && i < sample.length - 1) continue;
        gate.resolve();
        await group.pass(30);
        gate = Promise.withResolvers();
      }
      expect((await Promise.all(outcomes)).flat().map(shown)).toEqual(expected);
      expect(summary(leader.state)).toEqual(summary(alone));
      saved += sent.length - (leader.status().lastIndex - lastIndex);
    }
    expect(saved).toBeGreaterThan(50);
  });
});
