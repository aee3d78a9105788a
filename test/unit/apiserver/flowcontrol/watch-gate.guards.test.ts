/** A storm of watches opens at a bounded pace, and keeps nobody else waiting. */
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { parseConfig } from '../../../../src/apiserver/config/index.ts';
import { WatchGate } from '../../../../src/apiserver/flowcontrol/watch-gate.ts';
import { forgetPolicy } from '../../../../src/apiserver/policy/bundle.ts';
import { restrict } from '../../../../src/apiserver/tenants/limits.ts';
import { testApp } from '../../../support/app.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';

const times = <T>(length: number, act: (i: number) => T): T[] => Array.from({ length }, (_, i) => act(i));
const never = (): Promise<never> => new Promise(() => undefined);

describe('a gate', () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  function enter(gate: WatchGate, holder = 'a', account = ['nodes', 'one']) {
    const { admitted, end } = gate.enter({ account, holder, group: holder });
    const turn = { state: admitted === undefined ? 'running' : 'waiting', end };
    void admitted?.then((isAdmitted) => Object.assign(turn, { state: isAdmitted ? 'running' : 'rejected' }));
    return turn;
  }

  async function states(turns: { state: string }[], afterMs = 0): Promise<string> {
    await vi.advanceTimersByTimeAsync(afterMs);
    return turns.map(({ state }) => ({ running: '+', waiting: '.', rejected: 'x' })[state]).join('');
  }

  const newGate = () => new WatchGate({ running: 10, waiting: 10 });

  test('runs some, lets as many wait, and rejects the rest', async () => {
    const gate = newGate();
    const turns = times(12, () => enter(gate));
    expect(await states(turns)).toBe('+++++.....xx');
    for (const turn of turns.slice(0, 2)) turn.end();
    expect(await states(turns)).toBe('+++++++...xx');
  });

  test('frees the place of a watch whose client has left', async () => {
    const gate = newGate();
    const turns = times(10, () => enter(gate));
    turns[5]!.end();
    turns.push(enter(gate));
    turns[0]!.end();
    expect(await states(turns)).toBe('+++++x+....');
  });

  test('stops counting a watch that never opens', async () => {
    const gate = newGate();
    const turns = times(10, () => enter(gate));
    expect(await states(turns, 4_999)).toBe('+++++.....');
    expect(await states(turns, 1)).toBe('++++++++++');
  });

  test('rejects a watch that has waited for 20 s', async () => {
    const gate = new WatchGate({ running: 10, waiting: 100 });
    const turns = times(25, () => enter(gate));
    expect(await states(turns.slice(15), 20_000)).toBe('+++++xxxxx');
    expect(vi.getTimerCount()).toBe(0);
  });

  test("gives a client the turns that it frees, although another's slow watches came first", async () => {
    const gate = new WatchGate({ running: 64, waiting: 4_000 });
    times(500, () => enter(gate, 'a', ['users', 'people', 'slow']));
    const turns = times(16, () => enter(gate, 'a', ['users', 'service accounts', 'ops', 'operator']));
    for (const turn of turns) {
      expect(await states([turn])).toBe('+');
      turn.end();
    }
  });

  test('serves another cluster, and another class of clients, during a storm', async () => {
    const gate = newGate();
    times(12, () => enter(gate));
    expect(await states([enter(gate, 'b'), enter(gate, 'a', ['administrators', 'me'])])).toBe('++');
  });
});

describe('a storm', () => {
  const controller = () => new AbortController();

  async function storm(count: number) {
    const deployment = await memoryDeployment();
    const { ref } = await deployment.create('stormy', { staticTokens: 'admin,admin,,system:masters' });
    const left = controller();
    const send = (path: string, cluster = 'stormy') =>
      deployment.fetch(
        new Request(`https://test/clusters/${cluster}/api/v1/${path}`, {
          headers: { authorization: 'Bearer admin' },
          signal: AbortSignal.any([left.signal]),
        }),
      );
    await send('namespaces');
    const responses: Response[] = [];
    const start = async (): Promise<void> => {
      for (let i = 0; i < count; i++)
        void send(`pods?watch=1&fieldSelector=spec.nodeName%3Dn${i}`).then((response) => responses.push(response));
      await new Promise((resolve) => setTimeout(resolve, 50));
    };
    return { deployment, ref, send, start, responses, [Symbol.dispose]: () => left.abort() };
  }

  test('opens 32 watches at a time, rejects those that cannot wait, and lets other requests pass', async () => {
    using cluster = await storm(2_038);
    let opening = 0;
    cluster.deployment.storage.intercept = (_, method) => (method === 'watch' && ++opening ? never() : undefined);
    await cluster.start();
    await expect.poll(() => cluster.responses.length).toBe(6);
    await expect.poll(() => opening).toBe(32);
    const [rejected] = cluster.responses;
    expect([rejected!.status, rejected!.headers.get('retry-after')]).toEqual([429, expect.stringMatching(/^[1-5]$/)]);
    expect(await rejected!.json()).toMatchObject({ message: expect.stringContaining('too many watches are opening') });
    expect((await cluster.send('namespaces/default')).status).toBe(200);
  });

  test('waits outside a new isolate, which loads the policy once', async () => {
    using cluster = await storm(200);
    forgetPolicy(cluster.ref.uid);
    const entered = vi.spyOn(cluster.deployment.runtimeOf(cluster.ref), 'fetch');
    const prefixes: unknown[] = [];
    cluster.deployment.storage.intercept = (_, __, [request]) => prefixes.push(JSON.stringify(request)) && never();
    await cluster.start();
    expect(entered).toHaveBeenCalledTimes(64);
    expect(prefixes).not.toEqual([]);
    expect(prefixes).toEqual([...new Set(prefixes)]);
  });

  test.each(['pods?watch=false', 'namespaces/watch/pods'])('does not hold back a list of %s there', async (path) => {
    using cluster = await storm(200);
    forgetPolicy(cluster.ref.uid);
    const entered = vi.spyOn(cluster.deployment.runtimeOf(cluster.ref), 'fetch');
    cluster.deployment.storage.intercept = never;
    await cluster.start();
    void cluster.send(path);
    await expect.poll(() => entered.mock.calls.length, { timeout: 500 }).toBe(65);
  });

  test('does not keep out a client with another certificate', async () => {
    using cluster = await storm(0);
    const entered = vi.spyOn(cluster.deployment.runtimeOf(cluster.ref), 'fetch').mockImplementation(never);
    const left = controller();
    const watch = (certRFC9440: string): void => {
      const request = new Request('https://test/clusters/stormy/api/v1/pods?watch=1', { signal: left.signal });
      void cluster.deployment.fetch(Object.assign(request, { cf: { tlsClientAuth: { certRFC9440 } } }));
    };
    for (let i = 0; i < 100; i++) watch(':node:');
    watch(':admin:');
    await cluster.start();
    expect(entered).toHaveBeenCalledTimes(65);
    left.abort();
  });

  test('of invented names counts as one cluster, and leaves room for the others', async () => {
    using cluster = await storm(0);
    const lookUp = vi.spyOn(cluster.deployment.directory, 'lookUp').mockImplementation(never);
    const entered = vi.spyOn(cluster.deployment.runtimeOf(cluster.ref), 'fetch').mockImplementation(never);
    for (let i = 0; i < 500; i++) void cluster.send('pods?watch=1', `invented-${i}`);
    void cluster.send('pods?watch=1');
    await cluster.start();
    expect([lookUp.mock.calls.length, entered.mock.calls.length]).toEqual([64, 1]);
  });

  test("does not delay the same client's other requests at the rate limit", async () => {
    const settings = {
      tenant: { uid: crypto.randomUUID(), name: 't', replicas: [1] },
      staticTokens: 'admin,admin,,system:masters',
    };
    const config = restrict(parseConfig(JSON.stringify(settings)), { limits: { requestsPerSecond: 100 } });
    const [now, delays, left] = [new Date(), [] as number[], controller()];
    const sleep = (ms: number) => new Promise<void>(() => delays.push(ms));
    const app = await testApp([], undefined, {}, { config, loopback: undefined, now: () => now, sleep });
    const send = async (query: string): Promise<void> => {
      const init = { headers: { authorization: 'Bearer admin' }, signal: AbortSignal.any([left.signal]) };
      const sent = delays.length;
      const response = app.fetch(new Request(`https://test/api/v1/namespaces${query}`, init));
      await Promise.race([response, vi.waitUntil(() => delays.length > sent, { interval: 1 }).catch(() => undefined)]);
    };
    for (let i = 0; i < 40; i++) await send('?watch=1');
    expect(delays.at(-1)).toBe(300);
    await send('');
    expect(delays.at(-1)).toBe(10);
    left.abort();
  });
});
