import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { ListMemory, SharedLists } from '../../../src/keyspace/layers/shared-lists.ts';
import {
  type ListPage,
  type ListRequest,
  type StoredRecord,
  UnavailableError,
} from '../../../src/protocol/storage/keyspace.ts';

const LIST: ListRequest = { prefix: '/registry/pods/', limit: 0, consistency: { type: 'linearizable' } };

const recordOf = (modRevision: number, bytes: number) =>
  ({ value: new Uint8Array(bytes), modRevision }) as StoredRecord;

/** A keyspace whose lists end when told to, on the state at their beginning: one record, written at `changed`. */
class Slow {
  revision = 1;
  changed = 1;
  /** Size of the record. */
  bytes = 1;
  reads = 0;
  /** Readings that moved the records. */
  moved = 0;
  readonly #ends: ((error?: Error) => void)[] = [];

  list({ known }: ListRequest): Promise<ListPage> {
    this.reads++;
    const state = { revision: this.revision, policyRevision: this.revision, more: false };
    const same = known !== undefined && known >= this.changed;
    if (!same) this.moved++;
    const page: ListPage = same
      ? { ...state, records: [], unchanged: true }
      : { ...state, records: [recordOf(this.changed, this.bytes)] };
    return new Promise((resolve, reject) => {
      this.#ends.push((error) => (error ? reject(error) : resolve(page)));
    });
  }

  get underway(): number {
    return this.#ends.length;
  }

  async end(error?: Error): Promise<void> {
    this.#ends.shift()?.(error);
    await settle();
  }
}

const settle = () => new Promise((resolve) => setTimeout(resolve, 0));

/** Makes a request that has ended by now: the promises that it made settle no more. */
function leaving(make: () => Promise<unknown>): void {
  const nothing = () => undefined;
  const spy = vi
    .spyOn(Promise, 'withResolvers')
    .mockImplementation(() => ({ promise: new Promise<never>(nothing), resolve: nothing, reject: nothing }));
  void make();
  spy.mockRestore();
}

function isolate(inner: Slow, timeouts: (() => void)[] = []) {
  const memory = new ListMemory();
  const platform = {
    keep: (work: Promise<void>) => void work.catch(() => undefined),
    timeout: (_: number, callback: () => void) => {
      timeouts.push(callback);
      return () => timeouts.splice(timeouts.indexOf(callback), 1);
    },
  };
  return { reads: memory.reads, request: () => new SharedLists(inner, memory, platform) };
}

describe('lists that are asked for at the same time', () => {
  test('are read once by all who came while another was being read, and nothing is remembered afterwards', async () => {
    const inner = new Slow();
    const { request, reads } = isolate(inner);
    const first = request().list(LIST);
    const others = [1, 2, 3].map(() => request().list(LIST));
    await settle();
    expect(inner.reads).toBe(1);
    inner.revision = 2;
    await inner.end();
    expect((await first).revision).toBe(1);
    expect(inner.reads).toBe(2);
    await inner.end();
    const pages = await Promise.all(others);
    expect(pages.map(({ revision }) => revision)).toEqual([2, 2, 2]);
    expect(new Set(pages).size).toBe(1);
    expect(reads.size).toBe(0);
  });

  test('do not wait for requests whose clients have left', async () => {
    const inner = new Slow();
    const { request, reads } = isolate(inner);
    const first = request().list(LIST);
    await settle();
    leaving(() => request().list(LIST));
    const other = request().list(LIST);
    await inner.end();
    await inner.end();
    expect(await Promise.all([first, other])).toHaveLength(2);

    const again = request().list(LIST);
    leaving(() => request().list(LIST));
    await inner.end();
    await again;
    const late = request().list(LIST);
    await settle();
    await inner.end();
    expect((await late).revision).toBe(1);
    expect(reads.size).toBe(0);
  });

  test('of different prefixes, pages or selectors are not shared', async () => {
    const inner = new Slow();
    const { request } = isolate(inner);
    const asked = [LIST, { ...LIST, limit: 5 }, { ...LIST, prefix: '/registry/pods/a/' }, { ...LIST, after: 'x' }];
    const all = asked.map((list) => request().list(list));
    await settle();
    expect(inner.underway).toBe(4);
    for (const _ of asked) await inner.end();
    expect(new Set(await Promise.all(all)).size).toBe(4);
  });

  test('move nothing where nothing has changed; answers made of them are kept while the revision is the same', async () => {
    const inner = new Slow();
    const { request } = isolate(inner);
    const read = async (list = LIST) => {
      const page = request().list(list);
      await settle();
      await inner.end();
      return page;
    };
    const first = await read();
    first.responses?.set('form', { body: new Uint8Array(1) });
    expect((await read()).responses).toBe(first.responses);
    expect(inner.moved).toBe(1);
    inner.revision++;
    const later = await read();
    expect(later).toMatchObject({ revision: 2, records: first.records, responses: { size: 0 } });
    expect(inner.moved).toBe(1);
    inner.changed = ++inner.revision;
    expect((await read()).records[0]?.modRevision).toBe(3);
    expect(inner.moved).toBe(2);
    await read({ ...LIST, consistency: { type: 'exact', revision: 3 } });
    await read({ ...LIST, consistency: { type: 'exact', revision: 3 } });
    expect(inner.moved).toBe(4);
  });

  test('go on a few at a time where they are large, so that other requests come between', async () => {
    const inner = new Slow();
    inner.bytes = 100_000;
    const timeouts: (() => void)[] = [];
    const { request, reads } = isolate(inner, timeouts);
    const first = request().list(LIST);
    let answered = 0;
    const others = Array.from({ length: 5 }, async () => {
      await request().list(LIST);
      answered++;
    });
    await settle();
    await inner.end();
    await first;
    await inner.end();
    const seen = [answered];
    while (answered < others.length) {
      timeouts.pop()!();
      await settle();
      seen.push(answered);
    }
    expect(seen).toEqual([2, 4, 5]);
    await Promise.all(others);
    await settle();
    expect(reads.size).toBe(0);
  });

  test('fail together, and the next is read anew', async () => {
    const inner = new Slow();
    const { request } = isolate(inner);
    const first = request().list(LIST);
    const others = [request().list(LIST), request().list(LIST)].map((list) => expect(list).rejects.toThrow('gone'));
    await settle();
    await inner.end();
    await first;
    await inner.end(new Error('gone'));
    await Promise.all(others);
    const again = request().list(LIST);
    await settle();
    await inner.end();
    expect((await again).revision).toBe(1);
  });

  test('end with an error for those whose reader is gone, and the next is read anew', async () => {
    const inner = new Slow();
    const timeouts: (() => void)[] = [];
    const { request } = isolate(inner, timeouts);
    const lost = expect(request().list(LIST)).rejects.toThrow(UnavailableError);
    const behind = expect(request().list(LIST)).rejects.toThrow(UnavailableError);
    await settle();
    for (const callback of [...timeouts]) callback();
    await Promise.all([lost, behind]);
    const again = request().list(LIST);
    await settle();
    await inner.end();
    await inner.end();
    expect((await again).revision).toBe(1);
  });

  test('fail for those who have waited too long, not for those who came later', async () => {
    const inner = new Slow();
    const timeouts: (() => void)[] = [];
    const { request } = isolate(inner, timeouts);
    const first = request().list(LIST);
    const early = expect(request().list(LIST)).rejects.toThrow(UnavailableError);
    const late = request().list(LIST);
    await settle();
    timeouts[1]!();
    await early;
    await inner.end();
    await inner.end();
    expect(await Promise.all([first, late])).toHaveLength(2);
  });

  test('are as fresh as if each had been read for itself', async () => {
    const step = fc.constantFrom('write', 'write elsewhere', 'list', 'end');
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), async (steps) => {
        const inner = new Slow();
        const { request, reads } = isolate(inner);
        const checks: Promise<void>[] = [];
        for (const what of steps) {
          if (what === 'write') inner.changed = ++inner.revision;
          else if (what === 'write elsewhere') inner.revision++;
          else if (what === 'end') await inner.end();
          else {
            const [before, changed] = [inner.revision, inner.changed];
            const check = async () => {
              const { revision, policyRevision, records } = await request().list(LIST);
              expect(revision).toBeGreaterThanOrEqual(before);
              expect(revision).toBeLessThanOrEqual(inner.revision);
              expect(policyRevision).toBe(revision);
              expect(records[0]!.modRevision).toBeGreaterThanOrEqual(changed);
              expect(records[0]!.modRevision).toBeLessThanOrEqual(revision);
            };
            checks.push(check());
          }
        }
        for (let i = 0; i < steps.length + 2; i++) await inner.end();
        await Promise.all(checks);
        expect(reads.size).toBe(0);
      }),
      { numRuns: 50 },
    );
  });
});
