/** A request sends no write after its deadline, and its retries have a bound without one. The clock is held. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { KeyLocking } from '../../../../src/keyspace/layers/key-locking.ts';
import { realTime } from '../../../../src/keyspace/layers/write-queue.ts';
import { wrap } from '../../../../src/keyspace/shared/view.ts';
import { type Batch, keysOf, OutcomeUnknownError } from '../../../../src/protocol/storage/keyspace.ts';
import { DeadlineExceededError } from '../../../../src/protocol/storage/write-deadline.ts';
import { testApp } from '../../../support/app.ts';
import { memoryKeyspace } from '../../../support/memory-keyspace.ts';
import { viewOf } from '../../../support/view.ts';

const NAMESPACE = '/api/v1/namespaces/default';
const MAPS = `${NAMESPACE}/configmaps`;
const ROLES = '/apis/rbac.authorization.k8s.io/v1/clusterroles';
const MERGE = { 'content-type': 'application/merge-patch+json' };
const named = (name: string) => ({ metadata: { name } });

beforeEach(() => void vi.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout'] }));
afterEach(() => void vi.useRealTimers());

const turns = async () => {
  for (let i = 0; i < 20; i++) await new Promise((resolve) => setImmediate(resolve));
};

/** A server with the ConfigMap `a`. `storage.before` runs ahead of each proposal, and `storage.sent` lists their keys. */
async function server(deps = {}) {
  const memory = memoryKeyspace();
  const storage = { sent: [] as string[], before: async (_: Batch): Promise<void> => undefined };
  const observed = wrap(memory, {
    get: (keys, consistency) => memory.get(keys, consistency.type === 'lock' ? { type: 'leader' } : consistency),
    async propose(batch, policyRevision) {
      storage.sent.push(keysOf(batch).join());
      await storage.before(batch);
      return memory.propose(batch, policyRevision);
    },
  });
  const [queues, kept] = [new Map(), [] as Promise<unknown>[]];
  const keep = (work: Promise<unknown>) => void kept.push(work);
  const keyspace = () => {
    const [view, locking] = [viewOf(memory), new KeyLocking(observed, queues, { ...realTime, keep })];
    return {
      ...view,
      records: wrap(observed, locking),
      replicas: { ...view.replicas, unlock: () => locking.unlock() },
    };
  };
  const { call } = await testApp(['default'], undefined, {}, { keyspace, keep, ...deps });
  await call('POST', MAPS, named('a'));
  storage.sent = [];
  /** Changes a record as another isolate would. */
  const touch = async (key: string) => {
    const { value, meta } = (await memory.get([key], { type: 'leader' })).records[0]!;
    await memory.propose({ conditions: [], operations: [{ type: 'put', key, value, meta }] });
  };
  /** Holds back the next proposal, until the returned function is called. */
  const hold = () => {
    const { promise, resolve } = Promise.withResolvers<void>();
    storage.before = () => {
      storage.before = async () => undefined;
      return promise;
    };
    return resolve;
  };
  const settled = async () => {
    await Promise.allSettled(kept);
    await turns();
  };
  /** The status of a request whose time ends while it waits. */
  const timedOut = async (response: Promise<{ status: number }>) => {
    await turns();
    await vi.advanceTimersByTimeAsync(500);
    return (await response).status;
  };
  return { call, storage, touch, hold, settled, timedOut };
}

const WRITES: [string, object | undefined, Record<string, string> | undefined][] = [
  ['DELETE', undefined, undefined],
  ['PUT', { ...named('a'), data: { x: '1' } }, undefined],
  ['PATCH', { data: { x: '1' } }, MERGE],
];

test.each(WRITES)('a %s that meets a conflict after its 504 is not sent again', async (method, body, headers) => {
  const { call, storage, touch, hold, settled, timedOut } = await server();
  const release = hold();
  expect(await timedOut(call(method, `${MAPS}/a?timeout=500ms`, body, headers))).toBe(504);
  await touch('/registry/configmaps/default/a');
  release();
  await settled();
  expect(storage.sent).toHaveLength(1);
  const { status, body: stored } = await call('GET', `${MAPS}/a`);
  expect([status, stored.data]).toEqual([200, undefined]);
});

test('a 504 ends the retries even if the clock does not show the deadline yet', async () => {
  const start = new Date();
  const { call, storage, touch, hold, settled, timedOut } = await server({ now: () => start });
  const release = hold();
  expect(await timedOut(call('DELETE', `${MAPS}/a?timeout=500ms`))).toBe(504);
  await touch('/registry/configmaps/default/a');
  release();
  await settled();
  expect(storage.sent).toHaveLength(1);
});

test.each(WRITES)('a %s that always meets a conflict ends after 34 s', async (method, body, headers) => {
  const { call, storage, touch } = await server();
  storage.before = async () => {
    vi.setSystemTime(Date.now() + 10_000);
    if (storage.sent.length < 10) await touch('/registry/configmaps/default/a');
  };
  expect(await call(method, `${MAPS}/a`, body, headers)).toMatchObject({ status: 409, body: { reason: 'Conflict' } });
  expect(storage.sent).toHaveLength(4);
});

test('a write whose time ends before it is sent gets 504', async () => {
  let clock = Date.now();
  const now = () => {
    clock += 1_000;
    return new Date(clock);
  };
  const { call, storage } = await server({ now });
  expect(await call('POST', `${MAPS}?timeout=1s`, named('b'))).toMatchObject({
    status: 504,
    body: { reason: 'Timeout' },
  });
  expect(storage.sent).toEqual([]);
  expect((await call('POST', `${MAPS}?timeout=30s`, named('b'))).status).toBe(201);
});

test('a queued patch is not sent after its 504, and the patches beside it commit', async () => {
  const { call, hold, settled, timedOut } = await server();
  const patch = (key: string, query = '') => call('PATCH', `${MAPS}/a${query}`, { data: { [key]: '1' } }, MERGE);
  const release = hold();
  const first = patch('first');
  await turns();
  const [late, last] = [patch('late', '?timeout=500ms'), patch('last')];
  expect(await timedOut(late)).toBe(504);
  release();
  expect([(await first).status, (await last).status]).toEqual([200, 200]);
  await settled();
  expect((await call('GET', `${MAPS}/a`)).body.data).toEqual({ first: '1', last: '1' });
});

test('a queued write of policy is not sent after its 504, and the writes beside it commit', async () => {
  const { call, storage, hold, settled, timedOut } = await server();
  const release = hold();
  const first = call('POST', ROLES, named('first'));
  await turns();
  const [late, last] = [call('POST', `${ROLES}?timeout=500ms`, named('late')), call('POST', ROLES, named('last'))];
  expect(await timedOut(late)).toBe(504);
  release();
  expect([(await first).status, (await last).status]).toEqual([201, 201]);
  await settled();
  expect(storage.sent).toEqual(['/registry/clusterroles/first', '/registry/clusterroles/last']);
});

test('writes of policy outlast the deadline of another in their batch', async () => {
  const { call, storage, hold, settled } = await server();
  const release = hold();
  const first = call('POST', ROLES, named('first'));
  await turns();
  const responses = [call('POST', `${ROLES}?timeout=500ms`, named('late')), call('POST', ROLES, named('last'))];
  await turns();
  // As the client does between two replicas.
  storage.before = async ({ deadlines }) => {
    vi.setSystemTime(Date.now() + 500);
    if (deadlines?.some((hasPassed) => hasPassed())) throw new DeadlineExceededError();
  };
  release();
  expect((await Promise.all([first, ...responses])).map(({ status }) => status)).toEqual([201, 504, 201]);
  await settled();
  expect((await call('GET', `${ROLES}/late`)).status).toBe(404);
});

test('a write of policy outlasts the deadline of one that it waited for', async () => {
  const { call, storage, hold } = await server();
  const release = hold();
  const first = call('POST', ROLES, named('first'));
  await turns();
  const late = call('POST', `${ROLES}?timeout=500ms`, named('same'));
  await turns();
  const patient = call('POST', ROLES, named('same'));
  await turns();
  // As the client does after an attempt without a response.
  storage.before = async ({ deadlines }) => {
    vi.setSystemTime(Date.now() + 500);
    if (deadlines?.every((hasPassed) => hasPassed())) throw new OutcomeUnknownError('the write may have happened');
  };
  release();
  expect((await Promise.all([first, late, patient])).map(({ status }) => status)).toEqual([201, 504, 201]);
});

test('the deletion of a collection stops at its deadline', async () => {
  const { call, storage, settled } = await server();
  for (let i = 0; i < 99; i++) await call('POST', MAPS, named(`b${i}`));
  storage.sent = [];
  storage.before = async () => void vi.setSystemTime(Date.now() + 500);
  expect((await call('DELETE', `${MAPS}?timeout=1s`)).status).toBe(504);
  await settled();
  expect(storage.sent).toHaveLength(2);
  expect((await call('GET', MAPS)).body.items).toHaveLength(98);
});

test('the Endpoints of a deleted Service are deleted after the deadline too', async () => {
  const { call, storage, touch } = await server();
  await call('POST', `${NAMESPACE}/services`, { ...named('s'), spec: { clusterIP: 'None' } });
  await call('POST', `${NAMESPACE}/endpoints`, named('s'));
  storage.sent = [];
  storage.before = async (batch) => {
    if (storage.sent.length === 1) await touch(keysOf(batch).at(-1)!);
    else vi.setSystemTime(Date.now() + 1_000);
  };
  expect((await call('DELETE', `${NAMESPACE}/services/s?timeout=1s`)).status).toBe(200);
  expect(storage.sent).toHaveLength(3);
  expect((await call('GET', `${NAMESPACE}/endpoints/s`)).status).toBe(404);
});
