/** Plain calls and handshakes are billed as requests, so busy traffic must need few of them. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { CallDepth } from '../../../durable-objects/replica/object/call-depth.ts';
import { Peers } from '../../../durable-objects/replica/object/peers.ts';
import { SharedLink } from '../../../src/keyspace/routing/shared-link.ts';
import type { ReplicaLink } from '../../../src/protocol/groups/address.ts';
import { serveChannel } from '../../../src/protocol/wire/channel.ts';
import { within } from '../../../src/protocol/within.ts';

const BODY = new Uint8Array(8);
const HANDSHAKE_MS = 100;

class End extends EventTarget {
  other!: End;
  readonly openedAt = Date.now();
  closedAt: number | undefined;
  accept(): void {}
  send(data: Uint8Array): void {
    const { buffer } = data.slice();
    queueMicrotask(() => this.other.dispatchEvent(new MessageEvent('message', { data: buffer })));
  }
  close(): void {
    this.closedAt ??= Date.now();
  }
}

class MockReplica {
  readonly sockets: End[] = [];
  plainCalls = 0;
  refusesSockets = false;
  handshakeMs = HANDSHAKE_MS;
  responseMs = 0;
  readonly overSockets: string[] = [];

  readonly call = async (): Promise<Uint8Array> => {
    this.plainCalls++;
    return BODY;
  };

  readonly upgrade = async (): Promise<Response> => {
    await new Promise((resolve) => setTimeout(resolve, this.handshakeMs));
    if (this.refusesSockets) throw new Error('refused');
    const [client, server] = [new End(), new End()];
    [client.other, server.other] = [server, client];
    this.sockets.push(client);
    const serve = async (operation: string, body: Uint8Array): Promise<Uint8Array> => {
      this.overSockets.push(operation);
      if (this.responseMs > 0) await new Promise((resolve) => setTimeout(resolve, this.responseMs));
      return body;
    };
    serveChannel(server as never, serve, vi.fn());
    return { status: 101, webSocket: client } as never;
  };
}

let replica: MockReplica;
let link: SharedLink;

beforeEach(() => {
  vi.useFakeTimers();
  replica = new MockReplica();
  link = new SharedLink(() => replica, vi.fn());
});
afterEach(() => void vi.useRealTimers());

const propose = (): Promise<Uint8Array> => link.call('propose', BODY, 2_000);

async function repeat(call: () => Promise<Uint8Array>, gapsMs: number[], seconds: number): Promise<void> {
  for (let [i, end] = [0, Date.now() + seconds * 1000]; Date.now() < end; i++) {
    expect(await call()).toEqual(BODY);
    await vi.advanceTimersByTimeAsync(gapsMs[i % gapsMs.length]!);
  }
}

it.each([[[40]], [[250]], [[10, 10, 10, 900]]])(
  "an isolate's calls, %j ms apart, stay on sockets as those reach the end of their lives",
  async (gapsMs) => {
    await repeat(propose, gapsMs, 5);
    replica.plainCalls = 0;
    await repeat(propose, gapsMs, 60);
    expect([replica.plainCalls, replica.sockets.length]).toEqual([0, 4]);
    await vi.advanceTimersByTimeAsync(3_500);
    for (const { openedAt, closedAt } of replica.sockets) expect(closedAt! - openedAt).toBeLessThanOrEqual(20_000);
    expect(vi.getTimerCount()).toBe(0);
  },
);

it('sparse calls close the socket, which would keep the replica awake', async () => {
  await repeat(propose, [40], 1);
  expect(replica.sockets).toHaveLength(1);
  await repeat(propose, [700], 10);
  expect(replica.sockets.map(({ closedAt }) => closedAt !== undefined)).toEqual([true]);
});

it('a socket whose successor does not open still ends in time, and calls go on without one', async () => {
  vi.spyOn(console, 'error').mockImplementation(() => undefined);
  await repeat(propose, [200], 5);
  Object.assign(replica, { plainCalls: 0, refusesSockets: true });
  await repeat(propose, [200], 20);
  expect(replica.sockets.map(({ openedAt, closedAt }) => closedAt! - openedAt)).toEqual([20_000 - HANDSHAKE_MS]);
  expect(replica.plainCalls).toBe(14);
});

it('a replica dials a peer with its fourth frame, and keeps the socket until it quiesces', async () => {
  const env = { REPLICA: { getByName: () => ({ call: replica.call, fetch: replica.upgrade }) } };
  const identity = { tenant: 't', shard: 'main', id: 2, token: '', state: 'started' } as const;
  const peers = new Peers(env as never, identity, new CallDepth(vi.fn()), vi.fn(), vi.fn());
  await repeat(() => peers.post(1, BODY, 2_000), [6_000, 20_000], 120);
  expect([replica.plainCalls, replica.sockets.length, peers.isConnected(1)]).toEqual([4, 1, true]);
  peers.disconnect();
  await vi.advanceTimersByTimeAsync(0);
  expect([replica.sockets[0]!.closedAt, vi.getTimerCount()]).toEqual([Date.now(), 0]);
});

it('a burst of policy confirmations waits for the socket after four plain calls', async () => {
  const replica = new MockReplica();
  const link = new SharedLink(
    () => replica,
    () => undefined,
  );
  const responses = Promise.all(Array.from({ length: 64 }, () => link.call('policy', BODY, 1_000)));
  await vi.advanceTimersByTimeAsync(HANDSHAKE_MS);
  expect(await responses).toHaveLength(64);
  expect([replica.plainCalls, replica.sockets.length]).toEqual([4, 1]);
});

/** Makes plain calls hang, as on an overloaded replica or in cancelled requests. */
function hangPlainCalls() {
  const call = vi.fn<ReplicaLink['call']>(() => new Promise(() => undefined));
  link = new SharedLink(() => ({ upgrade: replica.upgrade, call }), vi.fn());
  return call;
}

it.each(['get', 'peekget', 'peeklist'])(
  'a slow replica gets 16 plain calls of %s at a time, and the others wait for one socket',
  async (operation) => {
    const plain = hangPlainCalls();
    for (let i = 0; i < 400; i++) {
      void link.call(operation, BODY, 2_000);
      await vi.advanceTimersByTimeAsync(0);
    }
    await vi.advanceTimersByTimeAsync(HANDSHAKE_MS);
    expect([plain.mock.calls.length, replica.overSockets.length, replica.sockets.length]).toEqual([16, 384, 1]);
  },
);

it('a call that times out during a slow handshake is never sent, and the socket stays', async () => {
  hangPlainCalls();
  replica.handshakeMs = 2_500;
  for (let i = 0; i < 16; i++) void link.call('peekget', BODY, 4_000);
  const hasty = link.call('propose', BODY, 1_000).catch((error: Error) => error.message);
  const patient = link.call('get', BODY, 4_000);
  await vi.advanceTimersByTimeAsync(2_600);
  expect([await hasty, await patient]).toEqual(['timed out', BODY]);
  expect(await link.call('list', BODY, 4_000)).toEqual(BODY);
  expect(replica.overSockets).toEqual(['get', 'list']);
  expect(replica.sockets.map(({ closedAt }) => closedAt)).toEqual([undefined]);
});

it.each([1_950, 2_500, 3_700])('a handshake of %d ms under load gives one socket, which stays', async (handshakeMs) => {
  hangPlainCalls().mockImplementation((_, __, ms) => within(ms, new Promise(() => undefined)));
  Object.assign(replica, { handshakeMs, responseMs: 300 });
  const served: Promise<boolean>[] = [];
  for (let i = 0; i < 800; i++) {
    served.push(propose().then(Boolean, () => false));
    await vi.advanceTimersByTimeAsync(10);
  }
  await vi.advanceTimersByTimeAsync(2_000);
  expect(replica.sockets).toHaveLength(1);
  expect(await Promise.all(served.slice(400))).toEqual(Array(400).fill(true));
});

it('a confirmation that times out during the handshake is never sent', async () => {
  hangPlainCalls();
  replica.handshakeMs = 1_500;
  for (let i = 0; i < 4; i++) void link.call('policy', BODY, 4_000);
  const hasty = link.call('nearpolicy', BODY, 1_000).catch((error: Error) => error.message);
  const patient = link.call('policy', BODY, 4_000);
  await vi.advanceTimersByTimeAsync(1_600);
  expect([await hasty, await patient, replica.overSockets]).toEqual(['timed out', BODY, ['policy']]);
});

it('the newest waiting call gets the next turn', async () => {
  replica.handshakeMs = 3_000;
  const plain = hangPlainCalls().mockImplementationOnce(() => new Promise((resolve) => setTimeout(resolve, 100, BODY)));
  for (const operation of [...Array(17).fill('get'), 'list']) link.call(operation, BODY, 2_000).catch(() => undefined);
  await vi.advanceTimersByTimeAsync(100);
  expect(plain.mock.calls.slice(16).map(([operation]) => operation)).toEqual(['list']);
});

it('calls take turns if no socket opens', async () => {
  vi.spyOn(console, 'error').mockImplementation(() => undefined);
  replica.refusesSockets = true;
  const plain = hangPlainCalls().mockImplementation(() => new Promise((resolve) => setTimeout(resolve, 100, BODY)));
  const responses = Promise.all(Array.from({ length: 40 }, propose));
  const sent = [];
  for (let round = 0; round < 3; round++) {
    sent.push(plain.mock.calls.length);
    await vi.advanceTimersByTimeAsync(100);
  }
  expect([sent, await responses]).toEqual([[16, 32, 40], Array(40).fill(BODY)]);
});

it('a call that has waited keeps its place after its caller has timed out', async () => {
  replica.handshakeMs = 60_000;
  const plain = hangPlainCalls().mockImplementation((_, __, ms) => within(ms, new Promise(() => undefined)));
  vi.spyOn(console, 'error').mockImplementation(() => undefined);
  for (let i = 0; i < 300; i++) {
    propose().catch(() => undefined);
    await vi.advanceTimersByTimeAsync(10);
  }
  expect(plain).toHaveBeenCalledTimes(32);
});

it('plain calls of cancelled requests stop counting after their timeout', async () => {
  const plain = hangPlainCalls();
  for (let i = 0; i < 16; i++) void link.call('peekget', BODY, 2_000);
  await vi.advanceTimersByTimeAsync(2_000);
  plain.mockImplementation(replica.call);
  expect(await link.call('peekget', BODY, 2_000)).toEqual(BODY);
  expect([replica.plainCalls, replica.sockets.length]).toEqual([1, 0]);
});
