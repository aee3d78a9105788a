import { once } from 'node:events';
import { connect } from 'node:http2';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { WebSocket } from 'ws';
import { DEFAULT_RULES } from './rig/model.ts';
import type { FetchOptions } from './rig/platform/index.ts';
import type { Actions, Target } from './rig/probe-worker.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { FOREVER_MS, failure, probeBundle, proberOf } from './rig/support/probe.ts';

let rig: Rig;

const probe = proberOf(() => rig);
const seenByWorker = (options: FetchOptions) => rig.json<ReturnType<Actions['describe']>>('/describe', options);
const placed = (name: string) => rig.objects().filter((object) => object.name === name);
const untilReplied = (from: string) => expect.poll(() => rig.trace({ kind: 'reply', from })).not.toEqual([]);

beforeAll(async () => {
  rig = await startRig({ versions: { old: await probeBundle('old'), new: await probeBundle('new') }, bindings: {} });
});
afterAll(() => rig?.stop());
beforeEach(async () => {
  await rig.configure(DEFAULT_RULES);
  await rig.resetCounts();
});

describe('requests', () => {
  test('go to the isolates in turn, or to a chosen one', async () => {
    const seen = await Promise.all([{}, {}, {}].map(seenByWorker));
    expect(seen.map(({ cf }) => cf?.colo).sort()).toEqual(['AMS', 'IAD', 'SJC']);
    expect(seen.map(({ requests }) => requests)).toEqual([1, 1, 1]);
    expect(await seenByWorker({ region: 'weur', cf: { custom: 1 } })).toMatchObject({
      url: `${rig.url}/describe`,
      bindings: ['PROBE'],
      cf: { continent: 'EU', custom: 1, tlsClientAuth: { certPresented: '0' } },
    });
    expect((await rig.fetch('/describe', { isolate: 3 })).status).toBe(400);
  });

  test('have repeated headers joined', async () => {
    const { headers } = await seenByWorker({
      headers: { 'impersonate-group': ['a, b', 'c'], authorization: ['x', 'y'] },
    });
    expect(headers).toMatchObject({ 'impersonate-group': 'a, b, c', authorization: 'x, y' });
  });

  test('get an early response intact while their body is still being sent', async () => {
    for (let i = 0; i < 20; i++) {
      const response = await rig.fetch('/', { method: 'PUT', body: new Uint8Array(4e6) });
      const warning = Buffer.from(response.headers.get('warning') ?? '', 'latin1').toString();
      expect([response.status, warning, await response.text()]).toEqual([413, 'é', 'unread']);
    }
  });

  test('with an unknown method are rejected by workerd before the Worker runs', async () => {
    const session = connect(rig.url, { ca: rig.ca });
    const [headers] = await once(session.request({ ':method': 'FROB' }, { endStream: true }), 'response');
    session.destroy();
    expect(headers[':status']).toBe(501);
    expect(await rig.usage()).toMatchObject({ workerRequests: 0 });
  });

  test('can upgrade to a WebSocket', async () => {
    const socket = new WebSocket(rig.url, { ca: rig.ca });
    await once(socket, 'open');
    socket.send('four');
    expect(String((await once(socket, 'message'))[0])).toBe('4');
    socket.terminate();
  });

  test('are aborted when an HTTP/2 client resets an idle stream', async () => {
    // The headers show that the request has reached the Worker.
    await rig.configure({ heldBytes: 0 });
    const session = connect(rig.url, { ca: rig.ca });
    const stream = session.request({ ':method': 'POST', ':path': '/stream', 'x-edge-isolate': 0 });
    await once(stream.end(JSON.stringify(['reset', FOREVER_MS])), 'response');
    stream.destroy();
    await rig.configure({ heldBytes: 1 });
    await expect.poll(() => probe('finished')).toContain('reset');
    session.destroy();
  });
});

describe('sizes', () => {
  test('a URL may have 16 KB', async () => {
    const status = async (bytes: number) => (await rig.fetch('/finished?'.padEnd(bytes - rig.url.length, 'x'))).status;
    expect([await status(16_384), await status(16_385)]).toEqual([200, 414]);
  });

  test('headers may have 128 KB', async () => {
    const send = (bytes: number) => rig.fetch('/finished', { headers: { a: 'x'.repeat(bytes), b: 'x'.repeat(bytes) } });
    expect((await send(65_000)).status).toBe(200);
    const response = await send(65_536);
    expect([response.status, await response.text()]).toEqual([431, expect.stringContaining('131072')]);
  });

  test('a row may have 2 MB, a statement more', async () => {
    const exec = (...args: unknown[]) => probe('call', { name: 'rows' }, 'exec', ...args);
    await exec('CREATE TABLE t (a, b)');
    expect(await exec('INSERT INTO t VALUES (?, ?), (?, ?)', 1e6, 1e6, 1e6, 1e6)).toEqual([]);
    expect(await exec('INSERT INTO t VALUES (?, ?), (?, ?)', 1, 1, 1e6, 1e6 + 1)).toMatchObject(
      failure('SQLITE_TOOBIG'),
    );
  });

  test('a WebSocket message may have 32 MiB', async () => {
    expect(await probe('exchange', { name: 'messages' }, [2 ** 25])).toEqual([2 ** 25]);
    expect(await probe('exchange', { name: 'messages' }, [2 ** 25 + 1])).toBe(1009);
  });

  test('a full database rejects inserts and allows reads and deletes', async () => {
    const exec = (...args: unknown[]) => probe('call', { name: 'full' }, 'exec', ...args);
    await rig.configure({ databaseBytes: 100_000 });
    await exec('CREATE TABLE t (a)');
    await exec('INSERT INTO t VALUES (?)', 100_000);
    expect(await exec('INSERT INTO t VALUES (?)', 1)).toMatchObject(failure('SQLITE_FULL'));
    expect(await probe('call', { name: 'full' }, 'describe')).toMatchObject(failure('SQLITE_FULL'));
    expect(await exec('SELECT count(*) AS n FROM t')).toEqual([{ n: 1 }]);
    await exec('DELETE FROM t');
    expect(await exec('INSERT INTO t VALUES (?)', 1)).toEqual([]);
  });
});

describe('call depth', () => {
  test('grows while two objects call each other in turn, and the 17th invocation fails', async () => {
    await probe('call', { name: 'ping' }, 'bounce', 'pong', 100);
    await expect.poll(() => rig.usage()).toMatchObject({ maxDepth: 17, refusedCalls: 1, objectRequests: 15 });
    await expect.poll(() => JSON.stringify(rig.logs)).toContain('depth limit exceeded');
  });

  test('starts again at an alarm', async () => {
    await probe('call', { name: 'sleeper' }, 'setAlarm');
    await expect.poll(() => rig.trace({ to: 'after-alarm' })).toMatchObject([{ from: 'sleeper', depth: 2 }]);
    await expect.poll(() => rig.usage()).toMatchObject({ objectRequests: 3, rowsWritten: 1 });
  });
});

describe('latency', () => {
  const far: Target = { name: 'far', hint: 'weur' };

  test('delays RPC, fetch and WebSocket messages between regions, in order', async () => {
    await rig.configure({ rtt: { 'weur-wnam': 200, default: FOREVER_MS } });
    // A lower bound holds under any load.
    expect(Math.min(...(await probe('roundTrips', far)))).toBeGreaterThanOrEqual(195);
    expect(await probe('exchange', far, [3, 1, 2])).toEqual([3, 1, 2]);
  });

  test('does not apply within a region', async () => {
    await rig.configure({ rtt: FOREVER_MS });
    expect(await probe('roundTrips', { name: 'near' })).toHaveLength(3);
  });
});

describe('placement', () => {
  test('follows the first hint, or else the first caller', async () => {
    for (const hint of ['oc', 'sam'] as const) await probe('call', { name: 'hinted', hint }, 'describe');
    for (const isolate of [2, 0]) await rig.json('/call', { isolate, body: [{ name: 'unhinted' }, 'describe'] });
    expect(placed('hinted')).toMatchObject([{ region: 'oc' }]);
    expect(placed('unhinted')).toMatchObject([{ region: 'weur', createdBy: 'worker-2' }]);
  });

  test('a jurisdiction makes a different object and overrides the hint', async () => {
    await probe('call', { name: 'twin' }, 'describe');
    const restricted = await probe('call', { name: 'twin', jurisdiction: 'eu', hint: 'oc' }, 'describe');
    expect(restricted).toMatchObject({ name: 'twin', stored: 1 });
    expect(placed('twin')).toMatchObject([{ region: 'wnam' }, { region: 'weur', jurisdiction: 'eu' }]);
  });

  test('objects share no module state with Workers', async () => {
    expect(await probe('call', { name: 'apart' }, 'describe')).toMatchObject({ requests: 0 });
  });
});

describe('failures', () => {
  test.each(['hibernating', 'accepted'])('a restart loses memory and %s sockets, and keeps storage', async (name) => {
    await probe('call', { name }, 'describe');
    const connection = probe('untilBroken', { name }, name, FOREVER_MS);
    await untilReplied(name);
    await rig.restart(name);
    expect(await connection).toBe('broken');
    expect(await probe('call', { name }, 'describe')).toMatchObject({ inMemory: 1, stored: 2 });
  });

  test.each(['overloaded', 'retryable'] as const)('a fault of kind %s fails the calls that match', async (kind) => {
    const connection = probe('untilBroken', { name: kind }, 'accepted', 50);
    await untilReplied(kind);
    await rig.configure({ faults: [{ kind, from: 'worker-0', to: kind }] });
    expect(await connection).toBe('broken');
    expect(await probe('call', { name: kind, retry: { maxRetries: 0 } }, 'describe')).toEqual({
      [kind]: true,
      error: expect.any(String),
    });
    expect(await probe('call', { name: 'healthy' }, 'describe')).toMatchObject({ name: 'healthy' });
    expect(await rig.json('/call', { isolate: 1, body: [{ name: kind }, 'describe'] })).toMatchObject({ stored: 1 });
  });
});

describe('time', () => {
  test('waitUntil ends after the response has ended, not while it streams', async () => {
    await probe('later', 'short', 1);
    await rig.configure({ waitUntilMs: 100 });
    await probe('later', 'long', 5000);
    expect(await probe('stream', 'complete', 5500)).toBe('complete');
    expect(await probe('finished')).toContain('short');
    expect(await probe('finished')).not.toContain('long');
    expect(await rig.usage()).toMatchObject({ cancelledRequests: 1 });
  });

  test('the clock advances only at I/O', async () => {
    const { before, afterComputing, inLateTimer, afterIO } = await probe('clock');
    expect(afterComputing).toEqual(before);
    expect(inLateTimer).toBe(before[0]! + 1);
    expect(Math.min(...afterIO)).toBeGreaterThan(Math.max(...before));
  });
});

describe('measurements', () => {
  test('count requests, messages and rows', async () => {
    const target = { name: 'billed' };
    await probe('call', target, 'exec', 'CREATE TABLE t (a)');
    await rig.resetCounts();
    await probe('call', target, 'exec', 'INSERT INTO t VALUES (1), (2), (3)');
    const { rowsRead } = await rig.usage();
    await probe('call', target, 'exec', 'SELECT * FROM t');
    await probe('exchange', target, [5, 7]);
    const counts = { workerRequests: 3, objectRequests: 3, objectMessages: 2, rowsWritten: 3, rowsRead: rowsRead + 3 };
    expect(await rig.usage()).toMatchObject(counts);
    expect(await rig.trace({ kind: 'message', from: /^worker/ })).toMatchObject([{ bytes: 5 }, { bytes: 7 }]);
  });

  test('sample the memory of each isolate', async () => {
    await rig.json('/hold', { isolate: 1, body: [50e6] });
    const memory = await rig.memory();
    expect(memory['worker-1']).toBeGreaterThan(50e6);
    expect(memory['worker-2']).toBeLessThan(50e6);
  });
});

describe('deploys', () => {
  test('versions switch per isolate and per object', async () => {
    await probe('call', { name: 'mixed' }, 'describe');
    await rig.switchVersion('mixed', 'new');
    await rig.switchVersion('worker-1', 'new');
    expect(await probe('call', { name: 'mixed' }, 'describe')).toMatchObject({ version: 'new', stored: 2 });
    expect(await probe('call', { name: 'unchanged' }, 'describe')).toMatchObject({ version: 'old' });
    expect(await seenByWorker({ isolate: 0 })).toMatchObject({ version: 'old' });
    expect(await seenByWorker({ isolate: 1 })).toMatchObject({ version: 'new' });
  });

  test('a variable may have 5 KB, and a deploy keeps the data', async () => {
    const text = 'é'.repeat(2560);
    await expect(rig.redeploy({ bindings: { TEXT: `${text}x` } })).rejects.toThrow('TEXT has 5121 bytes');
    await probe('call', { name: 'kept' }, 'describe');
    await rig.redeploy({ bundle: await probeBundle('next'), bindings: { TEXT: text } });
    expect(await probe('describe')).toMatchObject({ version: 'next', text, requests: 1 });
    expect(await probe('call', { name: 'kept' }, 'describe')).toMatchObject({ inMemory: 1, stored: 2 });
  });
});
