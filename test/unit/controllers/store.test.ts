import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { builtinRow } from '../../../src/apiserver/admission/lookup.ts';
import { keyOf } from '../../../src/apiserver/resources/keys.ts';
import { ControllerClient, type Filter, queryOf } from '../../../src/controllers/runtime/client.ts';
import { RunReads } from '../../../src/controllers/runtime/reads.ts';
import type { RunConnection } from '../../../src/controllers/runtime/run.ts';
import { StepMeter } from '../../../src/controllers/runtime/step-meter.ts';
import { Store } from '../../../src/controllers/runtime/store.ts';
import { ViewCache } from '../../../src/controllers/runtime/view-cache.ts';
import { type Changes, Summaries } from '../../../src/controllers/runtime/view-snapshot.ts';
import { readView } from '../../../src/controllers/runtime/views.ts';
import { wrap } from '../../../src/keyspace/shared/view.ts';
import type { Resource } from '../../../src/machinery/api/resource.ts';
import { encodeStored } from '../../../src/machinery/codec/stored.ts';
import type { ListRequest, Operation } from '../../../src/protocol/storage/keyspace.ts';
import { BudgetedCache } from '../../../src/util/budgeted-cache.ts';
import { MemoryBudget } from '../../../src/util/memory-budget.ts';
import { byLabels } from '../../support/counted-store.ts';
import { memoryKeyspace } from '../../support/memory-keyspace.ts';
import { seededRandom } from '../../support/seeded-random.ts';

const [pods, configMaps] = [builtinRow('v1', 'pods'), builtinRow('v1', 'configmaps')];
const FILTERS: Filter[] = [{}, { term: 'node:0' }, { term: 'node:1' }, { selector: byLabels({ node: ['0', '2'] }) }];
const LINEARIZABLE = { type: 'linearizable' } as const;

function put(resource: Resource, name: string, node: number, bytes = 0): Operation {
  const object = { apiVersion: 'test/v1', kind: 'Thing', metadata: { name, namespace: 'a' }, data: 'x'.repeat(bytes) };
  const { value, tag } = encodeStored(object, 1);
  const meta = { labels: { node: `${node}` }, fields: {}, terms: [`node:${node}`], tag };
  return { type: 'put', key: keyOf(resource, 'a', name), value, meta };
}

class Rig {
  readonly keyspace = memoryKeyspace();
  calls = 0;
  edit = (request: ListRequest): ListRequest => request;
  readonly #views = new ViewCache();
  readonly #store = new Store(() => ({
    get: (keys, consistency) => this.#call(this.keyspace.get(keys, consistency)),
    list: (request) => this.#call(this.keyspace.list(this.edit(request))),
  }));
  /** Runs while a response is on its way. */
  meanwhile: () => Promise<unknown> = async () => undefined;

  async #call<T>(call: Promise<T>): Promise<T> {
    this.calls++;
    const result = await call;
    await this.meanwhile();
    return result;
  }

  write(...operations: Operation[]): Promise<unknown> {
    return this.keyspace.propose({ conditions: [], operations });
  }

  /** An optimistic run. */
  run<T>(handler: (cluster: ControllerClient) => Promise<T>): Promise<T> {
    const reads = new RunReads(() => this.keyspace.latestRevision());
    const run = { store: this.#store, views: this.#views, reads, meter: new StepMeter(() => undefined) };
    const connection = { now: () => new Date(), keyspace: reads.over(wrap(this.keyspace, this.#store)), run };
    const cluster = new ControllerClient(connection as unknown as RunConnection, async () => undefined);
    return reads.optimistically(() => handler(cluster));
  }

  async view(resource: Resource, filter: Filter): Promise<unknown[]> {
    const view = { name: 'versions', resource, filter };
    return [
      ...(await this.run((one) => readView(one, { ...view, summarize: (o) => Number(o.metadata.resourceVersion) }))),
    ];
  }

  async version(resource: Resource, name: string): Promise<number> {
    return Number((await this.run((one) => one.get(resource, 'a', name)))?.metadata.resourceVersion ?? 0);
  }
}

test.for([1, 2, 3, 4])(
  'gets and views equal storage after any writes, races and compactions, seed %i',
  async (seed) => {
    const random = seededRandom(seed);
    const below = (limit: number): number => Math.floor(random() * limit);
    const rig = new Rig();
    const subject = (): [Resource, string] => [below(4) ? pods : configMaps, `n${below(12)}`];
    const disturb = async (): Promise<void> => {
      const [[resource, name], dice] = [subject(), below(200)];
      if (dice === 0) rig.keyspace.compact();
      else if (dice === 1) await rig.write({ type: 'compact', key: '', advanceTo: 1 });
      else if (dice < 50) await rig.write({ type: 'delete', key: keyOf(resource, 'a', name) });
      // Large records overflow an update, and push older steps out of the journal.
      else await rig.write(put(resource, name, below(4), dice > 196 ? 900_000 : 0));
    };
    // At times a replica of an earlier release.
    rig.edit = (request) =>
      request.since && below(6) === 0 ? { ...request, since: { ...request.since, valuesOf: undefined } } : request;
    await rig.write(put(pods, 'first', 0));
    for (let round = 0; round < 120; round++) {
      for (let writes = below(below(10) ? 5 : 60); writes > 0; writes--) await disturb();
      rig.meanwhile = async () => below(3) === 0 && disturb();
      await Promise.all([
        rig.version(...subject()),
        rig.version(...subject()),
        rig.view(subject()[0], FILTERS[below(4)]!),
      ]);
      rig.meanwhile = async () => undefined;
      const [[resource, name], filter] = [subject(), FILTERS[below(4)]!];
      const { records } = await rig.keyspace.list({
        ...queryOf(resource, filter),
        limit: 0,
        consistency: LINEARIZABLE,
      });
      expect(await rig.view(resource, filter)).toEqual(records.map(({ key, modRevision }) => [key, modRevision]));
      const [record] = (await rig.keyspace.get([keyOf(resource, 'a', name)], LINEARIZABLE)).records;
      expect(await rig.version(resource, name)).toBe(record?.modRevision ?? 0);
    }
  },
);

test('one call serves all reads after a write', async () => {
  const rig = new Rig();
  const readAll = () =>
    Promise.all([
      ...FILTERS.map((filter) => rig.view(pods, filter)),
      rig.view(configMaps, {}),
      ...['a', 'b', 'absent'].map((name) => rig.version(pods, name)),
      rig.version(configMaps, 'a'),
    ]);
  await rig.write(put(pods, 'a', 0), put(configMaps, 'a', 0));
  await readAll();
  await rig.write(put(pods, 'a', 1), put(pods, 'b', 0));
  rig.calls = 0;
  await readAll();
  expect(rig.calls).toBe(1);
});

test('the differences of two snapshots turn one into the other', async () => {
  const edits = fc.array(fc.tuple(fc.nat(400), fc.option(fc.nat(3), { nil: undefined, freq: 3 })), {
    size: 'max',
    maxLength: 300,
  });
  const property = fc.property(fc.array(edits, { minLength: 2, maxLength: 4 }), (steps) => {
    const model = new Map<string, number>();
    let [summaries, earlier] = [new Summaries<number>(), new Summaries<number>()];
    for (const step of steps) {
      const changes: Changes<number> = new Map();
      for (const [number, value] of step) {
        const key = `k${number}`;
        changes.set(
          key,
          value === undefined ? undefined : { key, revision: 1, summary: value || undefined, wholeBytes: 1 },
        );
        if (value) model.set(key, value);
        else model.delete(key);
      }
      [earlier, summaries] = [summaries, summaries.with(changes)];
    }
    const followed = new Map(earlier);
    for (const { key, before, after } of summaries.differencesFrom(earlier)) {
      expect([followed.get(key), before === after]).toEqual([before, false]);
      if (after === undefined) followed.delete(key);
      else followed.set(key, after);
    }
    expect(followed).toEqual(model);
    expect([...summaries.keys()]).toEqual([...model.keys()].sort());
    expect(summaries.bytes).toBe(new Summaries().with(new Map(summaries.all.map((one) => [one.key, one]))).bytes);
  });
  await fc.assert(property, { seed: 1, numRuns: 60 });
});

test.each([
  [5 << 20, true],
  [11 << 20, false],
])('a view of 10 MiB stays cached beside a state of %i bytes', async (bytes, fits) => {
  const [cache, meter] = [new ViewCache(new MemoryBudget(48 << 20)), new StepMeter(() => undefined)];
  const summaries = Object.assign(new Summaries(), { bytes: 10 << 20 });
  await cache.offer('view', { version: '', revision: 1, summaries, unsaved: 0 }, meter);
  cache.keepState('state', '', { bytes }, new Set(['view']));
  expect((await cache.get('view', '', meter))?.summaries).toBe(summaries);
  expect(cache.takeState('state', '') !== undefined).toBe(fits);
});

test('neither small views nor other caches displace a large view and its state', async () => {
  const budget = new MemoryBudget(48 << 20);
  const [cache, meter] = [new ViewCache(budget), new StepMeter(() => undefined)];
  const offer = (id: string, bytes: number) =>
    cache.offer(
      id,
      { version: '', revision: 1, summaries: Object.assign(new Summaries(), { bytes }), unsaved: 0 },
      meter,
    );
  await offer('large', 12 << 20);
  cache.keepState('state', '', { bytes: 4 << 20 }, new Set(['large']));
  const other = new BudgetedCache<number, object>(48 << 20, () => 1 << 20, budget);
  for (let i = 0; i < 1_000; i++) await offer(`small ${i}`, 50 << 10);
  for (let i = 0; i < 100; i++) other.set(i, {});
  expect(budget.usage.cached).toBeLessThanOrEqual(32 << 20);
  expect(await cache.get('large', '', meter)).toBeDefined();
  expect(cache.takeState('state', '')).toBeDefined();
  budget.charge(40 << 20);
  expect(await cache.get('large', '', meter)).toBeUndefined();
});

test("clusters' large views leave room for other caches", async () => {
  const budget = new MemoryBudget(48 << 20);
  const other = new BudgetedCache<number, object>(48 << 20, () => 1 << 20, budget);
  for (let i = 0; i < 10; i++) other.set(i, {});
  const caches = Array.from({ length: 5 }, () => new ViewCache(budget));
  for (const cache of caches) {
    const summaries = Object.assign(new Summaries(), { bytes: 9 << 20 });
    await cache.offer('view', { version: '', revision: 1, summaries, unsaved: 0 }, new StepMeter(() => undefined));
    for (let i = 0; i < 10; i++) other.set(i, {});
  }
  expect(other.bytes).toBe(10 << 20);
  expect(budget.usage.cached).toBe(10 * (1 << 20) + 2 * ((9 << 20) + 'view'.length));
});

test('large views take nothing from other caches once they are collected, and never all', async () => {
  setFlagsFromString('--expose-gc');
  const budget = new MemoryBudget(48 << 20);
  const other = new BudgetedCache<number, object>(48 << 20, () => 1 << 20, budget);
  const fill = (): number => {
    for (let i = 0; i < 48; i++) other.set(i, {});
    return other.bytes >> 20;
  };
  const caches = Array.from({ length: 19 }, () => new ViewCache(budget));
  const view = { version: '', revision: 1, summaries: Object.assign(new Summaries(), { bytes: 1 << 20 }), unsaved: 0 };
  await Promise.all(caches.map((cache) => cache.offer('', view, new StepMeter(() => undefined))));
  const work = budget.charge(29 << 20);
  expect(fill()).toBe(4);
  work.release();
  caches.length = 0;
  await new Promise((resolve) => setImmediate(resolve));
  runInNewContext('gc')();
  expect(fill()).toBe(24);
});
