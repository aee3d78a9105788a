/** An isolate's watches of one replica share a socket, and lose nothing when it, its request or the replica ends. */
import { describe, expect, test } from 'vitest';
import { UnavailableError } from '../../../src/protocol/storage/keyspace.ts';
import { WATCH_WINDOW } from '../../../src/protocol/wire/watch.ts';
import { ONE_WAY_MS, pass, WatchLink, type WorkerRequest } from '../../support/watch-link.ts';
import { PODS } from '../durable-objects/keyspace/watch-support.ts';

const INITIAL = { start: { type: 'initial', consistency: { type: 'any' } } } as const;

/** Writes a new key every `everyMs`, and returns the events that a watch must show. */
async function write(link: WatchLink, count: number, everyMs: number): Promise<string[]> {
  const events: string[] = [];
  while (events.length < count) {
    const name = `x/${link.present.revision}`;
    link.put(name);
    events.push(`added ${name}`);
    await pass(everyMs);
  }
  await pass(1_000);
  return events;
}

function expectSeen(requests: WorkerRequest[], events: string[]): void {
  expect(requests.map(({ seen, hasEnded }) => ({ seen, hasEnded }))).toEqual(
    requests.map(() => ({ seen: events, hasEnded: false })),
  );
}

describe('one socket', () => {
  test('carries all watches of a replica, and each gets only its own events', async () => {
    const link = new WatchLink();
    const watches = Array.from({ length: 50 }, (_, i) => link.open({ prefix: `${PODS}${i}/` }));
    await pass(100);
    for (const watch of watches) watch.read();
    for (const i of watches.keys()) link.put(`${i}/pod`);
    await pass(100);
    expect(watches.map(({ seen }) => seen)).toEqual(watches.map((_, i) => [`added ${i}/pod`]));
    expect({ dials: link.dials, messages: link.messages }).toEqual({ dials: ['watches'], messages: 1 });
  });

  test('belongs to one tenant', async () => {
    const link = new WatchLink();
    await link.reading(2);
    await link.reading(2, {}, link.routeOf());
    expect(link.dials).toEqual(['watches', 'watches']);
  });

  test('is not delayed by a client that does not read, which misses nothing', async () => {
    const link = new WatchLink();
    const [stalled, reader] = await link.opened(2);
    reader!.read();
    const names = Array.from({ length: 12 }, (_, i) => `x/${i}`);
    for (const name of names) link.put(name, {}, WATCH_WINDOW / 4);
    await pass(1_000);
    const events = names.map((name) => `added ${name}`);
    expectSeen([reader!], events);
    stalled!.read();
    await pass(1_000);
    expectSeen([stalled!], events);
    expect(link.dials).toHaveLength(1);
  });

  test('frees a closed watch at the replica, and closes with the last', async () => {
    const link = new WatchLink();
    const [first, second] = await link.reading(2);
    second!.leave();
    await pass(100);
    expect([link.hub.size, link.openSockets.length]).toEqual([1, 1]);
    first!.leave();
    await pass(100);
    expect([link.hub.size, link.openSockets.length]).toEqual([0, 0]);
  });

  test('frees the watches of requests that the runtime has cancelled', async () => {
    const link = new WatchLink();
    await link.reading(6);
    for (const request of await link.reading(100)) request.cancel();
    await pass(70_000);
    expect([link.hub.size, link.barriers]).toEqual([6, 106]);
  });

  test('of 100 idle watches sends four messages a minute', async () => {
    const link = new WatchLink();
    await link.reading(100);
    await pass(600_000);
    expect(link.messages).toBeLessThanOrEqual(1 + 40);
    expect(link.dials).toHaveLength(1);
  });

  test('ignores a stream that was given up, also when it starts late', async () => {
    const link = new WatchLink();
    const [other] = await link.reading(1);
    const late = Promise.withResolvers<void>();
    link.barrier = () => late.promise;
    const watch = link.open();
    await pass(100);
    link.barrier = () => Promise.resolve();
    // The socket lives.
    const before = await write(link, 1, 4_000);
    watch.read();
    late.resolve();
    expectSeen([watch, other!], [...before, ...(await write(link, 3, 10))]);
    expect(link.hub.size).toBe(2);
  });

  test('fails a watch that the replica never starts', async () => {
    const link = new WatchLink();
    link.barrier = () => new Promise(() => undefined);
    const watch = link.open();
    await pass(20_000);
    expect(watch.error).toBeInstanceOf(UnavailableError);
    expect(link.openSockets).toEqual([]);
  });
});

describe('nothing is lost or repeated', () => {
  test('when the request that dialled ends, and the group is not woken for that', async () => {
    const link = new WatchLink();
    const [owner, ...others] = await link.reading(3);
    owner!.leave();
    // More often than a round trip, so that frames are in flight when the socket is replaced.
    expectSeen(others, await write(link, 2_500, 7));
    expect({ dials: link.dials.length, open: link.openSockets.length }).toEqual({ dials: 2, open: 1 });
    expect(link.barriers).toBe(3);
  });

  test('when that request ends among quiet watches', async () => {
    const link = new WatchLink();
    const [owner, ...others] = await link.reading(20);
    owner!.leave();
    await pass(40_000);
    expect(link.barriers).toBe(20);
    expectSeen(others, await write(link, 1, 10));
  });

  test('when that request ends, and no other watch is being read', async () => {
    const link = new WatchLink();
    const [owner, ...stalled] = await link.opened(20);
    owner!.leave();
    await pass(31_000);
    expect([link.dials.length, link.barriers]).toEqual([2, 20]);
    const events = await write(link, 3, 10);
    for (const watch of stalled) watch.read();
    await pass(1_000);
    expectSeen(stalled, events);
  });

  test('when that request ends after the runtime has cancelled the others, and a new one comes', async () => {
    const link = new WatchLink();
    const [owner, cancelled] = await link.reading(2);
    cancelled!.cancel();
    owner!.leave();
    await pass(31_000);
    expectSeen(await link.reading(1), await write(link, 1, 10));
  });

  test('when the runtime cancels that request without notice', async () => {
    const link = new WatchLink();
    const [owner, ...others] = await link.reading(20);
    owner!.cancel();
    expectSeen(others, await write(link, 40, 1_000));
  });

  test('when it cancels most requests, one after the other', async () => {
    const link = new WatchLink();
    const [owner, survivor, ...others] = await link.reading(20);
    for (const request of others) request.cancel();
    await pass(15_000);
    owner!.cancel();
    expectSeen([survivor!], await write(link, 40, 1_000));
  });

  test.each(['its request is cancelled', 'it is silent'])('when a watch joins a socket although %s', async (fault) => {
    const link = new WatchLink();
    const [owner, other] = await link.reading(2);
    if (fault === 'it is silent') link.sockets[0]!.isCut = true;
    else owner!.cancel();
    const watch = link.open();
    await pass(12_000);
    expect(watch.stream).toBeDefined();
    expectSeen([watch.read(), other!], await write(link, 1, 10));
  });

  test('when it cancels a request that is dialling', async () => {
    const link = new WatchLink();
    const [dialling, other] = [link.open(), link.open()];
    dialling.cancel();
    await pass(7_000);
    expect(other.stream).toBeDefined();
    expectSeen([other.read()], await write(link, 1, 10));
  });

  test('when the socket closes', async () => {
    const link = new WatchLink();
    const watches = await link.reading(20);
    const before = await write(link, 3, 1);
    link.put('x/in-flight');
    await pass(ONE_WAY_MS);
    link.replica.dismiss();
    expectSeen(watches, [...before, 'added x/in-flight', ...(await write(link, 30, 3))]);
    expect(link.dials).toHaveLength(2);
  });

  test('when the socket falls silent', async () => {
    const link = new WatchLink();
    const watches = await link.reading(20);
    link.sockets[0]!.isCut = true;
    expectSeen(watches, await write(link, 31, 1_000));
    expect(link.dials).toHaveLength(2);
  });

  test('when the replica hibernates, which costs one message and wakes no other replica', async () => {
    const link = new WatchLink();
    const watches = await link.reading(20);
    const before = await write(link, 1, 10);
    const { messages } = link;
    link.hibernate();
    await pass(1_000);
    expect(link.messages).toBe(messages);
    expectSeen(watches, [...before, ...(await write(link, 30, 3))]);
    expect([link.dials.length, link.messages - messages, link.barriers]).toEqual([1, 1, 20]);
  });

  test.each([0, 15_000])('when history is dropped in its sleep, %i ms after a write for no watch', async (ms) => {
    const link = new WatchLink();
    const watches = await link.reading(20, { prefix: `${PODS}x/` });
    const received = link.sockets[0]!.peer.received;
    link.put('other/a');
    link.hub.catchUp(link.time, true);
    await pass(ms + 100);
    expect(link.sockets[0]!.peer.received - received).toBeLessThanOrEqual(2);
    link.hibernate();
    link.compact();
    expectSeen(watches, await write(link, 2, 10));
  });

  test('when the replica sleeps while a watch has no credit', async () => {
    const link = new WatchLink();
    const [watch] = await link.opened(1);
    const names = Array.from({ length: 12 }, (_, i) => `x/${100 + i}`);
    for (const name of names) {
      link.put(name, {}, WATCH_WINDOW / 4);
      await pass(100);
    }
    link.hub.catchUp(link.time, true);
    await pass(15_000);
    link.hibernate();
    watch!.read();
    await pass(1_000);
    expectSeen(
      [watch!],
      names.map((name) => `added ${name}`),
    );
  });

  test('when a watch opens while the replica asks for the others', async () => {
    const link = new WatchLink();
    const [old] = await link.reading(1);
    link.hibernate();
    const [young] = await link.reading(1);
    expectSeen([old!, young!], await write(link, 10, 3));
    expect(link.hub.size).toBe(2);
  });

  test('when the replica hibernates while a watch has no credit', async () => {
    const link = new WatchLink();
    const names = Array.from({ length: 12 }, (_, i) => `x/${100 + i}`);
    for (const name of names) link.put(name, {}, WATCH_WINDOW / 4);
    const [watch] = await link.opened(1, INITIAL);
    await pass(1_000);
    link.hibernate();
    watch!.read();
    await pass(1_000);
    expectSeen(
      [watch!],
      names.map((name) => `added ${name}`),
    );
  });

  test('when the replica hibernates while frames wait for their reader', async () => {
    const link = new WatchLink();
    const [watch] = await link.opened(1);
    const before = await write(link, 2, 10);
    link.hibernate();
    const after = await write(link, 2, 10);
    watch!.read();
    await pass(1_000);
    expectSeen([watch!], [...before, ...after]);
  });
});

test('a replica that has lost its leader takes over no stream without a quorum', async () => {
  const link = new WatchLink();
  const [owner] = await link.reading(2);
  owner!.leave();
  // The Worker does not learn that the old socket is closed.
  link.sockets[0]!.isCut = true;
  link.replica.dismiss();
  await pass(16_000);
  expect([link.dials.length, link.barriers]).toEqual([2, 3]);
});

describe('with a replica of release 0.4.0', () => {
  test('each watch has a socket, also across hibernation', async () => {
    const link = new WatchLink();
    link.isReleased = true;
    const watches = [...(await link.reading(2)), ...(await link.reading(1))];
    const before = await write(link, 3, 10);
    expect(link.dials).toEqual(['watches', 'watch', 'watch', 'watch']);
    link.hibernate();
    expectSeen(watches, [...before, ...(await write(link, 3, 10))]);
  });

  test('watches share a socket again once it is upgraded', async () => {
    const link = new WatchLink();
    link.isReleased = true;
    await link.reading(1);
    link.isReleased = false;
    await pass(10_000);
    await link.reading(5);
    expect(link.dials).toEqual(['watches', 'watch', 'watches']);
  });
});
