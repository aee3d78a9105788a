import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Retention } from '../../../../durable-objects/keyspace/retention.ts';
import { StateMachine } from '../../../../durable-objects/keyspace/state.ts';
import { rangeOf, type Storage } from '../../../../durable-objects/keyspace/storage.ts';
import { RaftLog } from '../../../../durable-objects/replica/sql/raft-log.ts';
import { SqlStorage } from '../../../../durable-objects/replica/sql/storage.ts';
import {
  encodeCompact,
  encodeEntry,
  encodeExpire,
  encodeProposal,
  KIND,
  proposalId,
} from '../../../../src/protocol/storage/commands.ts';
import type { Operation } from '../../../../src/protocol/storage/keyspace.ts';
import { decodeRecord } from '../../../../src/protocol/storage/records.ts';
import { latin1 } from '../../../../src/protocol/wire/bytes.ts';
import { MapStorage } from '../../../support/map-storage.ts';
import { memorySql } from '../../../support/sqlite.ts';
import { wholePage } from '../../../support/whole-page.ts';

const PREFIX = '/registry/events/';
const KEYS = ['a/1', 'a/2', 'a0', 'b/1'].map((name) => PREFIX + name);
const tag = { storageVersion: 'v1', schema: 0, typeMetaEnd: 1, resourceVersionAt: 2 };

type Step =
  | { type: 'put'; key: string; terms: string[]; ttlSeconds: number }
  | { type: 'delete'; key: string }
  | { type: 'work'; item: string; ifTerm: string | undefined }
  | { type: 'done' | 'fail' | 'flush' | 'restart' }
  /** Keeps that many revisions. The first state machine may then prune. */
  | { type: 'compact'; keep: number; prune: boolean }
  | { type: 'wait'; ms: number }
  /** Decides what is due, lets something else be written first, then expires. */
  | { type: 'expire'; rewritten: string | undefined };

const key = fc.constantFrom(...KEYS);
const term = fc.constantFrom('t:1', 't:2');
const constant = <T extends string>(type: T) => fc.constant(type);
const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      type: constant('put'),
      key,
      terms: fc.uniqueArray(term, { maxLength: 2 }),
      ttlSeconds: fc.constantFrom(0, 0, 1, 5),
    }),
  },
  { weight: 2, arbitrary: fc.record({ type: constant('delete'), key }) },
  {
    weight: 1,
    arbitrary: fc.record({ type: constant('work'), item: key, ifTerm: fc.option(term, { nil: undefined }) }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      type: fc.constantFrom('done', 'fail', 'flush', 'restart'),
    }) as fc.Arbitrary<Step>,
  },
  { weight: 2, arbitrary: fc.record({ type: constant('compact'), keep: fc.nat(2), prune: fc.boolean() }) },
  { weight: 2, arbitrary: fc.record({ type: constant('wait'), ms: fc.constantFrom(500, 1_500, 6_000, 400_000) }) },
  { weight: 3, arbitrary: fc.record({ type: constant('expire'), rewritten: fc.option(key, { nil: undefined }) }) },
);

/** Applies the same entries to state machines over several stores. */
class Twins {
  readonly storages: Storage[];
  states: StateMachine[];
  time = 1_000_000_000;
  readonly ids: string[] = [];
  #index = 0;
  #proposals = 0;

  constructor(storages: Storage[]) {
    this.storages = storages;
    this.states = storages.map((storage) => new StateMachine(storage));
  }

  get first(): StateMachine {
    return this.states[0]!;
  }

  apply(kind: number, payload: Uint8Array): void {
    const entry = encodeEntry(kind, this.time, payload);
    this.#index++;
    const [first, ...others] = this.states.map((state) => state.apply(this.#index, entry));
    for (const outcome of others) expect(outcome).toEqual(first);
  }

  propose(operations: Operation[], absent?: string): void {
    const random = new Uint8Array(8);
    new DataView(random.buffer).setUint32(0, ++this.#proposals);
    const conditions = absent === undefined ? [] : [{ type: 'absent' as const, key: absent }];
    const id = proposalId(this.time, random);
    this.ids.push(latin1(id));
    this.apply(KIND.batch, encodeProposal(id, { conditions, operations }, undefined));
  }

  put(key: string, terms: string[] = [], ttlSeconds = 0): void {
    const meta = { labels: { n: String(this.#proposals) }, fields: {}, terms, tag };
    this.propose([{ type: 'put', key, value: new Uint8Array(8), meta, ttlSeconds }]);
  }

  run(step: Step): void {
    if (step.type === 'put') this.put(step.key, step.terms, step.ttlSeconds);
    else if (step.type === 'delete') this.propose([{ type: 'delete', key: step.key }]);
    else if (step.type === 'work') this.#work(step.item, step.ifTerm);
    else if (step.type === 'fail') this.propose([], KEYS[0]);
    else if (step.type === 'done') this.propose([{ type: 'done', id: this.first.work(1)[0]?.id ?? 1 }]);
    else if (step.type === 'wait') this.time += step.ms;
    else if (step.type === 'expire') this.#expire(step.rewritten);
    else if (step.type === 'compact') this.#compact(step.keep, step.prune);
    else {
      for (const state of this.states) state.flush();
      if (step.type === 'restart') this.states = this.storages.map((storage) => new StateMachine(storage));
    }
  }

  #compact(keep: number, prune: boolean): void {
    this.apply(KIND.compact, encodeCompact(Math.max(0, this.first.scalars.revision - keep), 0));
    if (prune) this.first.prune();
  }

  #work(item: string, ifTerm: string | undefined): void {
    const work = [{ loop: 'garbage-collector' as const, item, ...(ifTerm !== undefined && { ifTerm }) }];
    this.propose([{ type: 'delete', key: `${PREFIX}none`, work }]);
  }

  /** What is due and was not rewritten goes, and nothing else. */
  #expire(rewritten: string | undefined): void {
    const due = this.first.due(this.time, 100);
    for (const state of this.states.slice(1)) expect(state.due(this.time, 100)).toEqual(due);
    if (rewritten !== undefined) this.put(rewritten);
    const before = KEYS.map((key) => this.first.get(key));
    this.apply(KIND.expire, encodeExpire(due));
    KEYS.forEach((key, i) => {
      const version = before[i];
      const late = version !== undefined && version.expires > 0 && version.expires <= this.time;
      expect(this.first.get(key)).toEqual(late ? undefined : version);
    });
  }
}

/** Everything that a store answers; sets in an order of their own are sorted. */
function contents(storage: Storage, time: number) {
  const range = rangeOf(PREFIX);
  const inner = rangeOf(`${PREFIX}a/`);
  const { compacted, revision } = storage.scalars();
  const answers = Array.from(storage.answers(), ({ id, answer }) => `${id} ${JSON.stringify(answer)}`);
  return {
    scalars: storage.scalars(),
    newest: KEYS.map((key) => storage.newest(key)),
    scan: [...storage.scan(range)],
    inner: [...storage.scan(inner)],
    terms: ['t:1', 't:2'].map((each) => [
      storage.indexReader()({ index: 'terms', term: each }, inner),
      [...storage.termKeys(each)].sort(),
    ]),
    counts: [storage.count(range, 2), storage.count(inner, 2)],
    history: [...storage.history(compacted, range)],
    innerHistory: [...storage.history(compacted, inner)],
    changes: storage.changes(compacted, revision - 1, range),
    due: [
      storage.due(time, 1),
      storage.due(time + 3_000, 10),
      storage.due(Number.MAX_SAFE_INTEGER, 10, { at: time, key: '' }),
    ],
    work: storage.work(10),
    answers: [...new Set(answers)].sort(),
  };
}

describe('the store in memory', () => {
  it('answers as the one in SQLite does', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
        const twins = new Twins([new SqlStorage(memorySql()), new MapStorage()]);
        for (const each of steps) twins.run(each);
        twins.run({ type: 'flush' });
        const [stored, mapped] = twins.storages.map((storage) => contents(storage, twins.time));
        // What is too old to be asked for may be forgotten at different times.
        expect({ ...mapped, answers: [] }).toEqual({ ...stored, answers: [] });
        expect(mapped!.answers).toEqual(expect.arrayContaining(stored!.answers));
      }),
      { numRuns: 300 },
    );
  });
});

describe('changes that are only in memory', () => {
  const query = { prefix: PREFIX, after: undefined, limit: 0, selector: undefined, term: undefined, keysOnly: false };

  function visible(state: StateMachine, time: number) {
    const { compacted, revision } = state.scalars;
    const lists = [compacted, revision].flatMap((at) =>
      [{}, { limit: 1 }, { term: 't:1' }].map((more) => wholePage(state, { ...query, ...more, revision: at })),
    );
    const history = [...state.history(compacted, rangeOf(PREFIX))];
    return {
      lists,
      history,
      live: KEYS.map((key) => state.get(key)),
      due: state.due(time, 2),
      work: [state.work(2), state.work(2, 3)],
    };
  }

  it('read as if they were stored, pruned or not, and leave the same rows', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60, size: 'max' }), (steps) => {
        const databases = [memorySql(), memorySql()];
        const twins = new Twins(databases.map((sql) => new SqlStorage(sql)));
        for (const each of steps) {
          twins.run(each);
          twins.states[1]!.flush();
          expect(visible(twins.first, twins.time)).toEqual(visible(twins.states[1]!, twins.time));
        }
        for (const state of twins.states) state.sweep(true);
        for (const table of ['versions', 'live', 'expiries', 'terms', 'work']) {
          const [deferred, eager] = databases.map((sql) => [...sql.exec(`SELECT * FROM ${table}`).raw()]);
          expect(deferred, table).toEqual(eager);
        }
        twins.run({ type: 'restart' });
        expect(twins.ids.filter((id) => !twins.first.mayHaveDecided(id))).toEqual([]);
      }),
      { numRuns: 100 },
    );
  });

  it('leave no part of a large record behind', () => {
    const sql = memorySql();
    const twins = new Twins([new SqlStorage(sql)]);
    const meta = { labels: {}, fields: {}, terms: [], tag };
    twins.propose([{ type: 'put', key: KEYS[0]!, value: new Uint8Array(3 << 20), meta }]);
    twins.run({ type: 'flush' });
    twins.put(KEYS[0]!);
    twins.put(KEYS[0]!);
    twins.run({ type: 'compact', keep: 0, prune: true });
    twins.run({ type: 'flush' });
    expect([...sql.exec('SELECT count(*) FROM version_parts').raw()]).toEqual([[0]]);
  });
});

describe('lists of keys alone', () => {
  const query = { prefix: PREFIX, after: undefined, limit: 0, selector: undefined, term: undefined };

  it('tell the keys and revisions of whole lists, now and then', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 20 }), fc.array(step, { maxLength: 5 }), (before, after) => {
        const twins = new Twins([new SqlStorage(memorySql()), new MapStorage()]);
        for (const each of before) twins.run(each);
        const then = twins.first.scalars.revision;
        for (const each of after) if (each.type !== 'compact') twins.run(each);
        for (const revision of [undefined, then]) {
          const list = (keysOnly: boolean) => wholePage(twins.first, { ...query, revision, keysOnly });
          const told = list(false).records.map(decodeRecord);
          expect(list(true).records.map(decodeRecord)).toMatchObject(
            told.map(({ key, modRevision }) => ({ key, modRevision, value: new Uint8Array(0) })),
          );
        }
      }),
      { numRuns: 200 },
    );
  });
});

describe('pages at a fixed revision', () => {
  it('show one state, whatever is written and compacted between them', async () => {
    const writes = fc.array(fc.array(step, { maxLength: 3 }), { minLength: 6, maxLength: 6 });
    await fc.assert(
      fc.property(
        fc.array(step, { maxLength: 20 }),
        writes,
        fc.integer({ min: 1, max: 3 }),
        (before, between, limit) => {
          const twins = new Twins([new SqlStorage(memorySql())]);
          for (const each of before) twins.run(each);
          const query = {
            prefix: PREFIX,
            after: undefined,
            limit: 0,
            selector: undefined,
            term: undefined,
            keysOnly: false,
          };
          const { revision } = twins.first.scalars;
          const whole = wholePage(twins.first, { ...query, revision }).records.map(decodeRecord);
          const paged: typeof whole = [];
          let after: string | undefined;
          for (const writes of between) {
            const page = wholePage(twins.first, { ...query, revision, limit, after });
            paged.push(...page.records.map(decodeRecord));
            expect(page.more).toBe(paged.length < whole.length);
            if (page.more) expect(page.remaining).toBe(whole.length - paged.length);
            if (!page.more) break;
            after = page.lastKey;
            for (const each of writes) if (each.type !== 'compact') twins.run(each);
            const floor = encodeCompact(revision, 0);
            twins.apply(KIND.compact, floor);
          }
          const plain = (records: typeof whole) =>
            records.map(({ key, modRevision, createRevision, meta }) => ({
              key,
              modRevision,
              createRevision,
              labels: meta.labels,
            }));
          expect(plain(paged)).toEqual(plain(whole));
        },
      ),
      { numRuns: 200 },
    );
  });
});

describe('history', () => {
  it('is kept for its time, its number and its bytes, and goes when any is exceeded', async () => {
    const limits = { ms: 60_000, revisions: 50, bytes: 10_000 };
    const write = fc.record({ ms: fc.nat(8_000), bytes: fc.nat(600) });
    await fc.assert(
      fc.property(fc.array(write, { minLength: 1, maxLength: 150 }), (writes) => {
        const retention = new Retention(limits);
        const made: { time: number; bytes: number }[] = [];
        let time = 0;
        let compacted = 0;
        for (const { ms, bytes } of writes) {
          time += ms;
          made.push({ time, bytes });
          retention.note(time, made.length, bytes);
          compacted = Math.max(compacted, retention.take(time));
          const kept = made.slice(compacted);
          // Marks are five seconds apart, so that much more may be kept, and never less.
          for (const { time: at } of kept.slice(0, -1)) expect(at).toBeGreaterThan(time - limits.ms - 15_000);
          const gone = made[compacted - 1];
          if (gone === undefined) continue;
          const sum = made.slice(compacted - 1).reduce((total, each) => total + each.bytes, 0);
          const full = made.length - compacted + 1 > limits.revisions || sum > limits.bytes;
          expect(full || gone.time <= time - limits.ms || evicted(made, compacted, limits)).toBe(true);
        }
      }),
      { numRuns: 200 },
    );
  });
});

/** Whether what is gone had to go at some earlier moment already. */
function evicted(
  made: { time: number; bytes: number }[],
  compacted: number,
  limits: { ms: number; revisions: number; bytes: number },
): boolean {
  for (let now = compacted; now <= made.length; now++) {
    const since = made.slice(compacted - 1, now);
    const bytes = since.reduce((total, each) => total + each.bytes, 0);
    const late = made[compacted - 1]!.time <= made[now - 1]!.time - limits.ms;
    if (late || since.length > limits.revisions || bytes > limits.bytes) return true;
  }
  return false;
}

describe('a proposal of 3 MiB', () => {
  it('is kept whole in rows under 2 MB, in the log and in the state', () => {
    const sql = memorySql();
    const log = new RaftLog(sql, [1]);
    const state = new StateMachine(new SqlStorage(sql));
    const value = new Uint8Array(3 << 20).map((_, i) => i % 253);
    const meta = { labels: {}, fields: {}, terms: [], tag };
    const operations: Operation[] = [{ type: 'put', key: KEYS[0]!, value, meta }];
    const payload = encodeProposal(proposalId(1_000, new Uint8Array(8)), { conditions: [], operations }, undefined);
    const data = encodeEntry(KIND.batch, 1_000, payload);
    log.append([{ index: 1, term: 1, type: 'normal', data }]);
    state.apply(1, data);
    state.flush();
    for (const [table, column] of [
      ['log', 'data'],
      ['log_parts', 'data'],
      ['versions', 'record'],
      ['version_parts', 'record'],
    ]) {
      const [[longest]] = [...sql.exec(`SELECT max(length(${column})) FROM ${table}`).raw()] as [[number]];
      expect(longest).toBeGreaterThan(1_000_000);
      expect(longest).toBeLessThan(1_990_000);
    }
    const again = new RaftLog(sql, []).entries(1, 2, 1)[0]!.data;
    expect(Buffer.compare(again, data)).toBe(0);
    const stored = new StateMachine(new SqlStorage(sql)).get(KEYS[0]!)!;
    expect(Buffer.compare(decodeRecord(stored.record).value, value)).toBe(0);
  });
});
