import { hash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { WebSocket } from 'ws';
import { listen } from '../e2e/cli/run.ts';
import { DEFAULT_RULES } from './rig/model.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { FOREVER_MS, failure, probeBundle, proberOf } from './rig/support/probe.ts';

const ALL_LOGS = { enabled: true, invocations: true, redactsQuery: false };
const waiting: ServerResponse[] = [];
const peer = createServer(({ url }, response) => (url === '/hang' ? waiting.push(response) : response.end('peer')));

let rig: Rig;
let origin: string;
const probe = proberOf(() => rig);
const exceeded = (limit: RegExp) => expect.poll(() => rig.takeExceeded().join()).toMatch(limit);

async function openSocket(path: string): Promise<WebSocket> {
  const socket = new WebSocket(rig.url.replace('https', 'wss') + path, {
    ca: rig.ca,
    headers: { 'x-edge-isolate': '0' },
  });
  await once(socket, 'open');
  return socket;
}

beforeAll(async () => {
  origin = `http://127.0.0.1:${await listen(peer)}`;
  const compatibilityFlags = ['no_nodejs_global_timers'];
  const first = await probeBundle('first', { logs: ALL_LOGS, compatibilityFlags, versionMetadata: 'METADATA' });
  rig = await startRig({ versions: { first }, bindings: { TEXT: 'first' }, tail: true });
});
afterAll(async () => {
  peer.close().closeAllConnections();
  await rig?.stop();
});
beforeEach(async () => {
  await rig.configure(DEFAULT_RULES);
  await rig.resetCounts();
});

describe('CPU time', () => {
  test('ends a request that computes too long, and not one that waits', async () => {
    await rig.configure({ limits: { cpuMs: 400 } });
    expect(await probe('stream', 'waited', 1_000)).toBe('waited');
    await expect(probe('compute', 1e8)).rejects.toThrow('500');
    await exceeded(/^worker-0 exceeded CPU time/);
    expect((await rig.usage()).workerCpuMs).toBeGreaterThan(400);
  });

  test('resets an object that computes too long', async () => {
    const target = { name: 'computing' };
    await probe('call', target, 'describe');
    await rig.configure({ limits: { cpuMs: 400 } });
    expect(await probe('call', target, 'compute', 1e8)).toMatchObject(failure('exceeded resource limits'));
    await exceeded(/^computing exceeded CPU time/);
    expect(await probe('call', target, 'describe')).toMatchObject({ inMemory: 1, stored: 2 });
  });
});

describe('subrequests', () => {
  beforeEach(() => rig.configure({ limits: { subrequests: 3 } }));

  test('of one request are limited, to peers and objects together', async () => {
    expect(await probe('subrequests', origin, 2, 1)).toBe('done');
    expect(await probe('subrequests', origin, 2, 2)).toMatchObject(failure('Too many subrequests'));
    await exceeded(/^worker-0 exceeded subrequests/);
  });

  test('of an object are counted anew at each request', async () => {
    for (const _ of [1, 2]) expect(await probe('call', { name: 'caller' }, 'subrequests', origin, 3)).toBe('done');
    expect(await probe('call', { name: 'caller' }, 'subrequests', origin, 4)).toMatchObject(failure('Too many'));
    await exceeded(/^caller exceeded subrequests/);
  });
});

describe('connections', () => {
  test('the seventh waits until one of six has its response headers', async () => {
    const all = probe('fetchAll', Array(7).fill(`${origin}/hang`));
    await expect.poll(() => waiting.length).toBe(6);
    expect(await probe('fetchAll', [origin])).toEqual(['peer']);
    expect(waiting).toHaveLength(6);
    waiting[0]!.flushHeaders();
    await expect.poll(() => waiting.length).toBe(7);
    for (const response of waiting.splice(0)) response.end('late');
    expect(await all).toEqual(Array(7).fill('late'));
  });

  test('another Worker on the zone responds with 1042 unless fetch is strictly public', async () => {
    await rig.configure({ zoneWorkers: { 'hook.localhost': origin } });
    expect(await probe('fetchAll', ['https://hook.localhost/'])).toEqual(['error code: 1042']);
  });
});

describe('automatic retries', () => {
  const attempts = (to: string) => rig.trace({ kind: 'rpc', to });

  test('hide a passing failure, and count as one subrequest', async () => {
    await rig.configure({ limits: { subrequests: 1 }, faults: [{ kind: 'retryable', attempts: 2 }] });
    expect(await probe('call', { name: 'retried' }, 'describe')).toMatchObject({ stored: 1 });
    expect(await attempts('retried')).toHaveLength(3);
  });

  test.each([
    ['retryable', { maxRetries: 1 }, 2],
    ['retryable', { timeoutMs: 1_000 }, 2],
    ['retryable', { maxRetries: 0 }, 1],
    ['overloaded', {}, 1],
  ] as const)('of a %s call with %o end after %i attempts', async (kind, retry, count) => {
    await rig.configure({ faults: [{ kind }] });
    expect(await probe('call', { name: 'failing', retry }, 'describe')).toMatchObject({ [kind]: true });
    expect(await attempts('failing')).toHaveLength(count);
  });
});

describe('billed duration', () => {
  async function isBilled(): Promise<boolean> {
    await rig.resetCounts();
    await sleep(20);
    return (await rig.usage()).activeMs > 0;
  }

  test('runs while an object has a timer', async () => {
    await probe('call', { name: 'timed' }, 'setTimer', FOREVER_MS);
    expect(await isBilled()).toBe(true);
    await probe('call', { name: 'timed' }, 'clearTimer');
    expect(await isBilled()).toBe(false);
  });

  test('runs while a response is unfinished', async () => {
    const response = await rig.fetch('/endless', { body: [{ name: 'sending' }] });
    expect(await isBilled()).toBe(true);
    await probe('call', { name: 'sending' }, 'endBody');
    await response.arrayBuffer();
    expect(await isBilled()).toBe(false);
  });

  test.each([
    ['accepted', true],
    ['coupled', true],
    ['hibernating', false],
  ])('while a socket is %s: %s', async (mode, billed) => {
    const socket = await openSocket(`/${mode}`);
    expect(await isBilled()).toBe(billed);
    socket.terminate();
    await expect.poll(isBilled).toBe(false);
  });
});

describe("a client's socket to an object", () => {
  test('has the latency between the regions, and its messages are billed', async () => {
    await probe('call', { name: 'far', hint: 'weur' }, 'describe');
    const socket = await openSocket('/hibernating?name=far');
    await rig.configure({ rtt: FOREVER_MS });
    socket.send('late');
    await probe('describe');
    expect(await rig.usage()).toMatchObject({ objectMessages: 0 });
    socket.terminate();
    await rig.configure({ rtt: 20 });
    const next = await openSocket('/hibernating?name=far');
    next.send('abc');
    expect(String((await once(next, 'message'))[0])).toBe('3');
    expect(await rig.usage()).toMatchObject({ objectMessages: 1 });
    next.terminate();
  });

  test('counts the messages that the runtime copies to another socket', async () => {
    const [first, second] = [await openSocket('/coupled?name=pair'), await openSocket('/coupled?name=pair')];
    const sizes: number[] = [];
    second.on('message', (data: Buffer) => sizes.push(data.length));
    for (const size of [1, 200, 70_000]) first.send(new Uint8Array(size));
    await expect.poll(() => sizes).toEqual([1, 200, 70_000]);
    expect(await rig.usage()).toMatchObject({ objectMessages: 3 });
    for (const socket of [first, second]) socket.terminate();
  });
});

describe('the edge', () => {
  test('serves the assets that the upload routes past the Worker', async () => {
    const page = await rig.fetch('/console/');
    expect(page.headers.get('content-security-policy')).toContain('default-src');
    expect(await page.text()).toContain('<html');
    const checksum = hash('sha256', await (await rig.fetch('/client/gunwale.cjs', { token: null })).text());
    expect(await (await rig.fetch('/client/gunwale.cjs.sha256', { token: null })).text()).toBe(
      `${checksum}  gunwale.cjs\n`,
    );
    expect(await rig.usage()).toMatchObject({ workerRequests: 0 });
    await rig.fetch('/console/index.html');
    expect(await rig.usage()).toMatchObject({ workerRequests: 1 });
  });

  test('can end silent responses and refuse WebSockets', async () => {
    await rig.configure({ idleTimeoutMs: 100 });
    await expect(probe('stream', 'silent', FOREVER_MS)).rejects.toThrow();
    await once(await openSocket('/hibernating'), 'close');
    await rig.configure({ webSockets: false });
    await expect(openSocket('/hibernating')).rejects.toThrow('400');
  });
});

test('logs are counted, and stored with the headers that their names do not protect', async () => {
  const headers = { 'x-plain': 'visible-header', 'x-token': 'hidden-header' };
  await rig.json('/log?visible-query', { body: ['a line'], headers });
  expect(await rig.usage()).toMatchObject({ logEvents: 2, logBytes: 6 });
  const stored = () => JSON.stringify(rig.workersLogs);
  for (const text of ['a line', 'visible-query', 'visible-header']) await expect.poll(stored).toContain(text);
  expect(stored()).not.toContain('hidden-header');
});

test('an object that is started by its id has no name', async () => {
  await probe('call', { name: 'inspected' }, 'describe');
  await rig.startById('inspected');
  expect(await probe('call', { name: 'inspected' }, 'describe')).not.toHaveProperty('name');
});

test('an isolate may hold 128 MB, not counting garbage', async () => {
  /** Computes for long enough that the memory is checked. */
  async function untilChecked(): Promise<void> {
    await rig.resetCounts();
    while ((await rig.usage()).workerCpuMs < 500) await probe('compute', 2e6);
  }
  await probe('hold', 100e6);
  await probe('churn', 50e6);
  await untilChecked();
  expect(rig.takeExceeded()).toEqual([]);
  await expect(probe('hold', 30e6).then(untilChecked)).rejects.toThrow();
  await exceeded(/^worker-0 exceeded memory/);
});

test('a deferred update leaves objects in memory on their code and variables until it ends', async () => {
  const describeObject = (name: string) => rig.json('/call', { body: [{ name }, 'describe'], isolate: 1 });
  for (const name of ['awake', 'restarted']) await describeObject(name);
  const compatibilityFlags = ['no_nodejs_global_timers', 'global_fetch_strictly_public'];
  const bundle = await probeBundle('second', { compatibilityFlags, versionMetadata: 'METADATA' });
  await rig.redeploy({ bundle, bindings: { TEXT: 'second' }, id: 'second', deferMs: FOREVER_MS });
  rig.takeExceeded();
  const running = (version: string) => ({ version, text: version, id: version });
  for (const name of ['awake', 'restarted']) expect(await describeObject(name)).toMatchObject(running('first'));
  await rig.restart('restarted');
  for (const name of ['new', 'restarted']) expect(await describeObject(name)).toMatchObject(running('second'));
  expect(await probe('describe')).toMatchObject({ version: 'second' });
  await rig.finishCodeUpdate();
  expect(await describeObject('awake')).toMatchObject(running('second'));
  await rig.configure({ zoneWorkers: { 'hook.localhost': origin } });
  expect(await probe('fetchAll', ['https://hook.localhost/'])).toEqual(['peer']);
});
