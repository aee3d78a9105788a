import * as fc from 'fast-check';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { Scope } from '../../../../durable-objects/keyspace/watch-frames.ts';
import { WatchIndex } from '../../../../durable-objects/keyspace/watch-index.ts';
import type { RecordMeta, Requirement } from '../../../../src/protocol/storage/keyspace.ts';
import { holds } from '../../../../src/protocol/storage/selector-match.ts';
import { decodeFrame, FRAME_BYTES, WATCH_WINDOW } from '../../../../src/protocol/wire/watch.ts';
import { describeEvents, PODS, WatchedShard } from './watch-support.ts';

type Selectable = Pick<RecordMeta, 'labels' | 'fields'>;

const equals = (key: string, value: string): Requirement => ({ op: 'in', key, values: [value] });
const scopeOf = (labels: Requirement[], fields: Requirement[], prefix = '') => ({
  prefix: PODS + prefix,
  selector: { labels, fields },
});

function eventsById({ sent }: WatchedShard): Record<string, string[]> {
  const byId: Record<string, string[]> = {};
  for (const { id, frame } of sent) {
    const decoded = decodeFrame(frame);
    if ('events' in decoded) byId[id] = [...(byId[id] ?? []), ...describeEvents(decoded.events)];
  }
  return byId;
}

function watched(scopes: readonly Scope[]): WatchedShard {
  const shard = new WatchedShard();
  for (const [id, { prefix, selector }] of scopes.entries())
    shard.hub.open(String(id), prefix, selector, shard.present);
  return shard;
}

describe.each([
  ['node', (i: number) => scopeOf([], [equals('node', `${i}`)])],
  ['label', (i: number) => scopeOf([equals('app', `${i}`)], [])],
  ['label, beside a common field', (i: number) => scopeOf([equals('app', `${i}`)], [equals('phase', 'Running')])],
  ['namespace', (i: number) => scopeOf([], [equals('phase', 'Running')], `${i}/`)],
  ['name', (i: number) => scopeOf([], [equals('phase', 'Running')], `${i}/pod`)],
])('5,000 watches by %s', (_, scope) => {
  test('an event visits at most two of them', () => {
    const shard = watched(Array.from({ length: 5_000 }, (_, i) => scope(i)));
    shard.drain();
    const candidates = vi.spyOn(WatchIndex.prototype, 'candidates');
    onTestFinished(() => candidates.mockRestore());
    shard.put('7/pod', { labels: { app: '7' }, fields: { node: '7', phase: 'Running' } });
    shard.delete('7/pod');
    expect(shard.drain()).toBe(1);
    expect(eventsById(shard)).toEqual({ 7: ['added 7/pod', 'deleted 7/pod'] });
    expect(shard.sent).toHaveLength(1);
    expect(candidates).toHaveBeenCalledTimes(2);
    for (const { value } of candidates.mock.results) expect(value.size).toBeLessThanOrEqual(2);
  });
});

describe('against plain matching', () => {
  const [key, value] = [fc.constantFrom('a', 'b'), fc.constantFrom('', '1', '2')];
  const among = fc.record({ op: fc.constantFrom('in', 'in', 'notIn'), key, values: fc.array(value, { maxLength: 2 }) });
  const label = fc.oneof(among, among, fc.record({ op: fc.constantFrom('exists', 'notExists'), key }));
  const scope = fc
    .tuple(fc.array(label, { maxLength: 2 }), fc.array(among, { maxLength: 2 }), fc.constantFrom('', '', 'x/', 'x/1'))
    .map((parts) => scopeOf(...parts));
  const values = fc.dictionary(key, value, { maxKeys: 2 });
  const step = fc.record({
    name: fc.constantFrom('x/1', 'x/10', 'y/1'),
    meta: fc.option(fc.record({ labels: values, fields: values }), { nil: undefined }),
    isFull: fc.constantFrom(false, false, false, true),
    reopened: fc.nat(30),
  });

  function expectedOf(
    { prefix, selector }: ReturnType<typeof scopeOf>,
    steps: { name: string; meta: Selectable | undefined }[],
  ): string[] {
    const selected = new Set<string>();
    const covers = (name: string) => (prefix.endsWith('/') ? (PODS + name).startsWith(prefix) : PODS + name === prefix);
    const selects = ({ labels, fields }: Selectable) =>
      selector.labels.every((r) => holds(r, labels[r.key])) &&
      selector.fields.every((r) => holds(r, fields[r.key] ?? ''));
    return steps.flatMap(({ name, meta }) => {
      const was = selected.delete(name);
      if (meta === undefined || !covers(name) || !selects(meta)) return was ? `deleted ${name}` : [];
      selected.add(name);
      return `${was ? 'modified' : 'added'} ${name}`;
    });
  }

  test('every watch sees objects enter, change and leave', async () => {
    const property = fc.property(
      fc.array(scope, { minLength: 8 }),
      fc.array(step, { minLength: 8 }),
      (scopes, steps) => {
        const shard = watched(scopes);
        for (const { name, meta, isFull, reopened } of steps) {
          shard.isFull = isFull;
          if (meta !== undefined) shard.put(name, meta);
          else if (shard.state.get(PODS + name) !== undefined) shard.delete(name);
          shard.hub.pump();
          shard.isFull = false;
          shard.drain();
          const again = scopes[reopened];
          if (again !== undefined) shard.hub.open(String(reopened), again.prefix, again.selector, shard.present);
        }
        const seen = eventsById(shard);
        expect(scopes.map((_, id) => seen[id] ?? [])).toEqual(scopes.map((each) => expectedOf(each, steps)));
      },
    );
    await fc.assert(property, { numRuns: 200 });
  });
});

describe('idle watches', () => {
  const idle = () => watched(Array.from({ length: 1_000 }, (_, i) => scopeOf([], [equals('node', `${i}`)])));

  test('get progress by time, not by commit', () => {
    const shard = idle();
    for (; shard.time < 70_000; shard.time += 100) {
      shard.put('x/other');
      shard.drain();
    }
    expect(shard.sent).toHaveLength(2_000);
  });

  test.each([
    ['before the replica sleeps', 3_000, true],
    ['while reads keep the replica awake', 30_000, false],
  ])('learn of the last write once, %s', (_, later, sleeping) => {
    const shard = idle();
    for (let i = 0; i < 5; i++) shard.put('x/other');
    shard.hub.catchUp(shard.time, false);
    shard.drain();
    expect(shard.sent).toEqual([]);
    for (const time of [later, 100_000]) {
      shard.hub.catchUp(shard.time + time, sleeping);
      shard.drain();
      const frames = shard.sent.map(({ frame }) => decodeFrame(frame));
      expect(frames).toEqual(Array(1_000).fill({ type: 'progress', revision: shard.present.revision }));
    }
  });

  test('stay ahead of compaction', () => {
    const shard = idle();
    for (let revision = 1; revision <= 500; revision++) {
      shard.put('x/other');
      if (revision <= 100) continue;
      shard.hub.progressBelow(revision - 100);
      shard.drain();
      const frame = decodeFrame(shard.sent.at(-1)!.frame);
      expect(frame.type === 'progress' && frame.revision).toBeGreaterThanOrEqual(revision - 50);
    }
    expect(shard.sent).toHaveLength(8 * 1_000);
  });
});

describe('large data', () => {
  const OBJECT_BYTES = 100_000;
  const names = Array.from({ length: 40 }, (_, i) => `x/${100 + i}`);

  test.each([
    ['live events', undefined],
    ['history', { phase: 'events', revision: 0 }],
    ['state', { phase: 'state', revision: names.length, after: '' }],
  ] as const)('%s: frames are bounded and stay within the credit', (_, cursor) => {
    const shard = watched(cursor === undefined ? [scopeOf([], [])] : []);
    for (const name of names) shard.put(name, {}, OBJECT_BYTES);
    if (cursor !== undefined) shard.hub.open('0', PODS, undefined, cursor);
    shard.drain();
    expect(eventsById(shard)[0]!.length * OBJECT_BYTES).toBeLessThan(WATCH_WINDOW + FRAME_BYTES + OBJECT_BYTES);
    for (const { frame } of shard.sent) {
      expect(frame.length).toBeLessThan(FRAME_BYTES + OBJECT_BYTES);
      shard.hub.credit('0', frame.length);
      shard.drain();
    }
    expect(eventsById(shard)[0]).toEqual(names.map((name) => `added ${name}`));
  });

  test.each([
    ['selector', scopeOf([equals('app', 'none')], [])],
    ['prefix', scopeOf([], [], 'y/')],
  ])('history that the %s rejects is read over several turns', (_, { prefix, selector }) => {
    const shard = new WatchedShard();
    for (let i = 0; i < 15_000; i++) shard.put('x/other');
    shard.hub.open('0', prefix, selector, { phase: 'events', revision: 0 });
    shard.hub.progress('0');
    expect(shard.drain()).toBeGreaterThan(1);
    expect(shard.sent.map(({ frame }) => decodeFrame(frame))).toEqual([{ type: 'progress', revision: 15_000 }]);
  });
});

test.each([
  ['node', (i: number) => scopeOf([], [equals('phase', 'Running'), equals('node', `${i}`)])],
  ['name', (i: number) => scopeOf([], [], `pod-${i}`)],
])('500 watches by %s that resume read the history once, and then only their own changes', (_, scope) => {
  const shard = new WatchedShard();
  const cursor = shard.present;
  for (let i = 0; i < 1_500; i++) shard.put(`pod-${i % 500}`, { fields: { node: `${i % 500}`, phase: 'Running' } });
  for (let i = 0; i < 500; i++) shard.delete(`pod-${i}`);
  const history = vi.spyOn(shard.state, 'history');
  for (let i = 0; i < 500; i++) shard.hub.open(String(i), scope(i).prefix, scope(i).selector, cursor);
  shard.drain();
  expect(Object.values(eventsById(shard))).toEqual(
    Array.from({ length: 500 }, (_, i) =>
      ['added', 'modified', 'modified', 'deleted'].map((type) => `${type} pod-${i}`),
    ),
  );
  const revisions = history.mock.calls.reduce((sum, [after, , , through]) => sum + through! - after, 0);
  expect(revisions + shard.state.historyIndex.reads.changes).toBeLessThan(3.1 * 2_000);
});
