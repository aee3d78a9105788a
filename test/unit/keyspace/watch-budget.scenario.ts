/** The Worker's watch client against a hub, with a small memory budget. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { openWatch } from '../../../src/keyspace/client/watch.ts';
import type { Route } from '../../../src/keyspace/routing/route.ts';
import type { WatchRequest, WatchStream } from '../../../src/protocol/storage/keyspace.ts';
import { decodeControl, decodeSpec, encodeFrame, PONG } from '../../../src/protocol/wire/watch.ts';
import { MemoryBudget } from '../../../src/util/memory-budget.ts';
import { describeEvents, PODS, WatchedShard } from '../durable-objects/keyspace/watch-support.ts';

const LIMIT = 8 << 20;
const INITIAL = { type: 'initial', consistency: { type: 'any' } } as const;

class Replica extends WatchedShard {
  readonly budget = new MemoryBudget(LIMIT);
  readonly sockets: EventTarget[] = [];
  messages = 0;
  peak = 0;
  responds = true;
  readonly #route = {
    memory: { budget: this.budget },
    link: () => ({ upgrade: async () => ({ webSocket: this.#accept() }) }),
    members: [1],
    spread: () => [1],
    timeoutScale: 1,
  } as unknown as Route;

  watch(count: number, start: WatchRequest['start']): Promise<WatchStream[]> {
    const surroundings = { now: () => Date.now(), random: () => 0, sleep: async () => undefined };
    const open = () => openWatch(this.#route, surroundings, { prefix: PODS, start }, new AbortController().signal);
    const opening = Promise.all(Array.from({ length: count }, open));
    return vi.advanceTimersByTimeAsync(10).then(() => opening);
  }

  override wake(): void {
    setTimeout(() => this.hub.pump(), 5);
  }

  override send(id: string, frame: Uint8Array | string): void {
    const data = typeof frame === 'string' ? frame : frame.slice().buffer;
    setTimeout(() => {
      this.sockets[Number(id)]!.dispatchEvent(new MessageEvent('message', { data }));
      this.peak = Math.max(this.peak, this.budget.usage.reserved);
    }, 1);
  }

  #accept(): EventTarget {
    const id = String(this.sockets.length);
    let received = 0;
    const send = (message: Uint8Array | string) => {
      this.messages++;
      if (typeof message === 'string') return this.responds && this.send(id, PONG);
      if (received++ === 0) return this.#start(id, message);
      const control = decodeControl(message);
      return control.type === 'credit' ? this.hub.credit(id, control.bytes) : this.hub.progress(id);
    };
    this.sockets.push(
      Object.assign(new EventTarget(), { accept: () => undefined, send, close: () => this.hub.close(id) }),
    );
    return this.sockets.at(-1)!;
  }

  #start(id: string, spec: Uint8Array): void {
    const { start } = decodeSpec(spec);
    const cursor = { revision: this.present.revision, after: '', ...start };
    this.send(id, encodeFrame('started', cursor.revision));
    this.hub.open(id, PODS, undefined, { ...cursor, phase: start.type === 'after' ? 'events' : 'state' });
  }
}

function read(stream: WatchStream): string[] {
  const seen: string[] = [];
  void (async () => {
    for (let events = await stream.next(); events; events = await stream.next()) seen.push(...describeEvents(events));
  })();
  return seen;
}

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test.each([INITIAL, { type: 'after', revision: 0 } as const])(
  'frames beyond the budget are read again, starting $type',
  async (start) => {
    const replica = new Replica();
    const names = Array.from({ length: 12 }, (_, i) => `x/${100 + i}`);
    const expected = names.map((name) => `added ${name}`);
    for (const [i, name] of names.entries()) replica.put(name, {}, i % 3 === 0 ? 600_000 : 70_000);
    const stalled = await replica.watch(20, start);
    const readers = (await replica.watch(5, start)).map(read);
    await vi.advanceTimersByTimeAsync(30_000);
    expect(readers).toEqual(readers.map(() => expected));
    const late = stalled.map(read);
    await vi.advanceTimersByTimeAsync(30_000);
    expect(late).toEqual(late.map(() => expected));
    expect(replica.sockets.length).toBeGreaterThan(25);
    expect(replica.peak).toBeGreaterThan(LIMIT / 2);
    expect(replica.peak).toBeLessThan(1.25 * LIMIT);
    expect(replica.budget.usage).toEqual({ reserved: 0, cached: 0, queued: 0 });
  },
);

test('100 idle watches send about one message a minute each, and all leave a silent replica', async () => {
  const replica = new Replica();
  for (const stream of await replica.watch(100, INITIAL)) read(stream);
  replica.messages = 0;
  await vi.advanceTimersByTimeAsync(600_000);
  expect(replica.messages).toBeLessThanOrEqual(10 * 106);
  expect(replica.sockets).toHaveLength(100);
  replica.responds = false;
  await vi.advanceTimersByTimeAsync(55_000);
  expect(replica.sockets).toHaveLength(200);
});
