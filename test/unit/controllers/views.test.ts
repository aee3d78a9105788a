import { describe, expect, it, vi } from 'vitest';
import { keyOf } from '../../../src/apiserver/resources/keys.ts';
import { ControllerClient, core, type Filter } from '../../../src/controllers/runtime/client.ts';
import type { RunConnection } from '../../../src/controllers/runtime/run.ts';
import { StepMeter } from '../../../src/controllers/runtime/step-meter.ts';
import { Store } from '../../../src/controllers/runtime/store.ts';
import { ViewCache } from '../../../src/controllers/runtime/view-cache.ts';
import { Summaries } from '../../../src/controllers/runtime/view-snapshot.ts';
import { ViewStore } from '../../../src/controllers/runtime/view-store.ts';
import { readKeys, readView, type View } from '../../../src/controllers/runtime/views.ts';
import type { KubeObject } from '../../../src/machinery/api/object.ts';
import { encodeStored } from '../../../src/machinery/codec/stored.ts';
import type { ListRequest, Operation } from '../../../src/protocol/storage/keyspace.ts';
import { MemoryBudget } from '../../../src/util/memory-budget.ts';
import { memoryKeyspace } from '../../support/memory-keyspace.ts';

const resource = core('configmaps');
const RED: Filter = { namespace: 'a', selector: { labels: [{ op: 'in', key: 'color', values: ['red'] }], fields: [] } };
const FILTERS: Filter[] = [{}, RED, { term: 'owner:red' }];

const viewOf = (filter: Filter): View<string> => ({
  name: 'test',
  resource,
  filter,
  summarize: ({ data, metadata }) => (data === 0 ? undefined : `${metadata.resourceVersion} ${data}`),
});

function put(namespace: string, name: string, color: string, data: number): Operation {
  const object = { apiVersion: 'test/v1', kind: 'Thing', metadata: { name, namespace }, data } as KubeObject;
  const { value, tag } = encodeStored(object, 1);
  const meta = { labels: { color }, fields: {}, terms: [`owner:${color}`], tag };
  return { type: 'put', key: keyOf(resource, namespace, name), value, meta };
}

class Rig {
  keyspace = memoryKeyspace();
  readonly budget = new MemoryBudget(1 << 20);
  readonly stored = new Map<string, unknown>();
  #views = new ViewCache(this.budget);
  /** Records that the views have read. */
  records = 0;
  keys = 0;
  edit = (request: ListRequest): ListRequest => request;

  /** From now on, large views are stored. */
  restart(scope = ''): void {
    const storage = {
      get: async (key: string) => structuredClone(this.stored.get(key)),
      put: async (key: string, value: unknown) => this.stored.set(key, value),
      delete: async (key: string) => this.stored.delete(key),
    };
    this.#views = new ViewCache(this.budget, new ViewStore(storage as never, () => true), scope);
  }

  /** A reader that shares the cache. */
  reader(pause = async (): Promise<void> => undefined): ControllerClient {
    const list = async (request: ListRequest) => {
      const page = await this.keyspace.list(this.edit(request));
      this.records += page.records.filter(({ value }) => value.length > 0).length;
      this.keys += page.records.length + (page.removed?.length ?? 0);
      return page;
    };
    return new ControllerClient(
      {
        now: () => new Date(),
        keyspace: { list },
        run: { store: new Store(() => this.keyspace), views: this.#views, meter: new StepMeter(() => undefined) },
      } as unknown as RunConnection,
      pause,
    );
  }

  async write(...operations: Operation[]): Promise<void> {
    await this.keyspace.propose({ conditions: [], operations });
  }

  fill(count: number): Promise<void> {
    return this.write(...Array.from({ length: count }, (_, i) => put('a', `n${i}`, 'red', 1)));
  }

  /** Without any view. */
  async everything(filter: Filter): Promise<[string, string | undefined][]> {
    const all: [string, string | undefined][] = [];
    const cluster = new ControllerClient(
      { now: () => new Date(), keyspace: this.keyspace } as unknown as RunConnection,
      async () => undefined,
    );
    await cluster.each(resource, filter, (object) =>
      all.push([keyOf(resource, object.metadata.namespace!, object.metadata.name!), viewOf(filter).summarize(object)]),
    );
    return all;
  }

  async recordsOf(view: View<unknown>): Promise<number> {
    [this.records, this.keys] = [0, 0];
    await readView(this.reader(), view);
    return this.records;
  }
}

describe('a view', () => {
  it.each([1, 2, 3, 4, 5, 6])('equals a full read after random writes and compactions, seed %i', async (seed) => {
    let state = seed;
    const below = (limit: number): number => {
      state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
      return Math.floor((state / 2 ** 32) * limit);
    };
    const rig = new Rig();
    const disturb = async (): Promise<void> => {
      const [namespace, name, dice] = ['aab'[below(3)]!, `n${below(10)}`, below(40)];
      if (dice === 0) rig.keyspace.compact();
      else if (dice === 1) await rig.write({ type: 'compact', key: '', advanceTo: 1 });
      else if (dice < 12) await rig.write({ type: 'delete', key: keyOf(resource, namespace, name) });
      else await rig.write(put(namespace, name, below(3) ? 'red' : 'blue', below(4)));
    };
    // Small pages, and at times a replica of an earlier release.
    rig.edit = ({ since, ...request }) => ({ ...request, maxBytes: 400, ...(below(12) > 0 && since && { since }) });
    for (let round = 0; round < 60; round++) {
      const filter = FILTERS[below(FILTERS.length)]!;
      for (let writes = below(8); writes > 0; writes--) await disturb();
      await Promise.all(Array.from({ length: below(3) }, () => readView(rig.reader(disturb), viewOf(filter))));
      const all = await rig.everything(filter);
      expect([...(await readView(rig.reader(), viewOf(filter)))]).toEqual(all.filter(([, summary]) => summary));
      const {
        all: entries,
        bytes,
        wholeBytes,
        size,
      } = (await readView(rig.reader(), viewOf(filter))) as Summaries<string>;
      const rebuilt = new Summaries().with(new Map(entries.map((entry) => [entry.key, entry])));
      expect([bytes, wholeBytes, size]).toEqual([rebuilt.bytes, rebuilt.wholeBytes, [...rebuilt].length]);
      expect([...(await readKeys(rig.reader(), resource, filter)).keys()]).toEqual(all.map(([key]) => key));
    }
  });

  it('reads only what changed, and leaves earlier results as they were', async () => {
    const rig = new Rig();
    await rig.fill(50);
    const first = await readView(rig.reader(), viewOf(RED));
    await rig.write(put('a', 'other', 'blue', 1));
    expect(await readView(rig.reader(), viewOf(RED))).toBe(first);
    await rig.write(put('a', 'n1', 'red', 2), put('a', 'n1', 'red', 3), put('a', 'n2', 'blue', 1));
    expect(await rig.recordsOf(viewOf(RED))).toBe(1);
    expect([first.size, (await readView(rig.reader(), viewOf(RED))).size]).toEqual([50, 49]);
    expect(await rig.recordsOf({ ...viewOf(RED), version: 'next' })).toBe(49);
  });

  it('reads its own keys when that is cheaper than the changes of its neighbours', async () => {
    const rig = new Rig();
    await rig.fill(2);
    await rig.recordsOf(viewOf(RED));
    await rig.write(...Array.from({ length: 100 }, (_, i) => put('a', `other${i}`, 'blue', 1)));
    expect([await rig.recordsOf(viewOf(RED)), rig.keys]).toEqual([0, 2]);
  });

  it('is not held up by a reader that stays paused', async () => {
    const rig = new Rig();
    await rig.fill(3);
    rig.edit = (request) => ({ ...request, maxBytes: 1 });
    void readView(
      rig.reader(() => new Promise(() => undefined)),
      viewOf(RED),
    );
    expect((await readView(rig.reader(), viewOf(RED))).size).toBe(3);
  });

  it('holds the equal parts of neighbours once', async () => {
    const rig = new Rig();
    await rig.fill(100);
    const summarize = ({ metadata: { name }, data }: KubeObject) => ({
      name,
      part: new Map([['x'.repeat(5_000), data]]),
    });
    await rig.write(put('a', 'n99', 'red', 2));
    const parts = [...(await readView(rig.reader(), { ...viewOf(RED), summarize })).values()].map(({ part }) => part);
    expect([...new Set(parts)].map((part) => [...part.values()])).toEqual([[1], [2]]);
    expect(rig.budget.usage.cached).toBeLessThan(30_000);
  });

  it('reads only the changed values after a restart and a compaction, unless the code has changed', async () => {
    const rig = new Rig();
    rig.restart();
    await rig.fill(300);
    expect(await rig.recordsOf(viewOf(RED))).toBe(300);
    await rig.write(put('a', 'n1', 'red', 2), put('a', 'n2', 'blue', 1));
    rig.keyspace.compact();
    rig.restart();
    expect(await rig.recordsOf(viewOf(RED))).toBe(1);
    expect([...(await readView(rig.reader(), viewOf(RED)))]).toEqual(await rig.everything(RED));
    rig.restart('other code');
    expect(await rig.recordsOf(viewOf(RED))).toBe(299);
    expect(rig.stored.size).toBe(2);
  });

  it('says so if it does not fit in memory, and comes from storage', async () => {
    const rig = new Rig();
    using warn = vi.spyOn(console, 'warn').mockReturnValue();
    rig.restart();
    await rig.fill(300);
    const large = { ...viewOf(RED), summarize: ({ metadata }: KubeObject) => metadata.name!.padEnd(4_000) };
    expect([await rig.recordsOf(large), await rig.recordsOf(large)]).toEqual([300, 0]);
    expect(warn).toHaveBeenCalledWith(expect.stringMatching(/300 objects .* do not fit in memory.*configmaps/));
  });

  it('starts again if the store has lost writes that it has seen', async () => {
    const rig = new Rig();
    await rig.fill(3);
    await rig.write(put('a', 'n1', 'red', 2));
    await rig.recordsOf(viewOf(RED));
    rig.keyspace = memoryKeyspace();
    await rig.fill(3);
    await rig.write({ type: 'compact', key: '', advanceTo: 1_000 });
    expect([...(await readView(rig.reader(), viewOf(RED)))]).toEqual(await rig.everything(RED));
  });

  it('gives up its memory when other work needs it', async () => {
    const rig = new Rig();
    await rig.fill(100);
    const large = { ...viewOf(RED), summarize: ({ metadata }: KubeObject) => metadata.name!.padEnd(2_000) };
    await rig.recordsOf(large);
    expect(rig.budget.usage.cached).toBeGreaterThan(200_000);
    expect(await rig.recordsOf(large)).toBe(0);
    rig.budget.charge(rig.budget.limit).release();
    expect(await rig.recordsOf(large)).toBe(100);
  });
});
