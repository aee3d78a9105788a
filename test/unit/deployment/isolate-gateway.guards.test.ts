/** What a cluster's isolate can reach through its only binding, and what its responses can carry. */

import { setImmediate } from 'node:timers/promises';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { isIsolateStopped } from '../../../src/deployment/index.ts';
import { ClusterGateway } from '../../../src/deployment/isolates/gateway.ts';
import { TARGET_HEADER } from '../../../src/deployment/isolates/protocol.ts';

vi.mock('cloudflare:workers', () => ({ WorkerEntrypoint: class {} }));
vi.mock('../../../src/deployment/index.ts', () => ({ isIsolateStopped: vi.fn() }));

const [OWN, OTHER] = ['c--1', 'c--2'];
const reached: string[] = [];

const service = (name: string): object => ({
  async fetch(): Promise<Response> {
    reached.push(name);
    return new Response();
  },
  async call(): Promise<Uint8Array> {
    reached.push(name);
    return new Uint8Array();
  },
});
const namespace = { getByName: service };
const env = {
  LOOPS: namespace,
  REPLICA: namespace,
  TUNNEL: namespace,
  USAGE: namespace,
  PROCESS_STATS: service('stats'),
};
const ctx = { props: { name: 'a', uid: OWN } };
const gateway = Object.assign(new ClusterGateway(ctx as never, env as never), {
  ctx,
  env,
}) as unknown as ClusterGateway;

const call = (binding: string, name: string, path = '/'): Promise<Response> =>
  gateway.fetch(
    new Request(`http://object${path}`, { headers: { [TARGET_HEADER]: JSON.stringify({ binding, name }) } }),
  );
const callReplica = (uid: string): Promise<Uint8Array> =>
  gateway.callReplica({ binding: 'REPLICA', name: `${uid}/main/1`, location: undefined }, 'get', new Uint8Array());

beforeEach(() => {
  reached.length = 0;
  vi.mocked(isIsolateStopped).mockResolvedValue(false);
});

test('an isolate can only read the statistics of its ControlLoops object', async () => {
  await expect(call('LOOPS', `${OWN}/loops`, '/reconcile')).rejects.toThrow('may not call');
  await call('LOOPS', `${OWN}/loops`, '/stats');
  expect(reached).toEqual([`${OWN}/loops`]);
});

test("an isolate reaches no other cluster's objects, and none of the deployment's", async () => {
  await expect(call('TUNNEL', `${OTHER}/tunnel`)).rejects.toThrow('may not call');
  await expect(callReplica(OTHER)).rejects.toThrow('may not call');
  await expect(call('USAGE', `${OWN}/ledger`)).rejects.toThrow('may not call');
  await expect(call('PROCESS_STATS', '')).rejects.toThrow('may not call');
  await callReplica(OWN);
  expect(reached).toEqual([`${OWN}/main/1`]);
});

test('the isolate of a stopped cluster reaches nothing', async () => {
  vi.mocked(isIsolateStopped).mockResolvedValue(true);
  await expect(call('TUNNEL', `${OWN}/tunnel`)).rejects.toThrow('suspended or deleted');
  await expect(callReplica(OWN)).rejects.toThrow('suspended or deleted');
  expect(reached).toEqual([]);
});

class MockSocket extends EventTarget {
  readonly send = vi.fn();
  readonly close = vi.fn();
  readonly accept = vi.fn();
}

test('an open socket to a replica passes on no call of a stopped cluster', async () => {
  const [replica, isolate] = [new MockSocket(), new MockSocket()];
  onTestFinished(() => {
    vi.unstubAllGlobals();
    vi.restoreAllMocks();
  });
  vi.stubGlobal(
    'WebSocketPair',
    class {
      1 = isolate;
    },
  );
  // Node's Response refuses the status 101.
  vi.stubGlobal('Response', class {});
  vi.spyOn(namespace, 'getByName').mockReturnValue({ fetch: async () => ({ webSocket: replica }) });
  await call('REPLICA', `${OWN}/main/1`, `/${OWN}/main/1/calls`);
  const send = (data: string): Promise<void> => {
    isolate.dispatchEvent(new MessageEvent('message', { data }));
    return setImmediate();
  };
  await send('before');
  vi.mocked(isIsolateStopped).mockResolvedValue(true);
  await send('after');
  expect([replica.send.mock.calls, replica.close.mock.calls.length]).toEqual([[['before']], 1]);
});
