/**
 * The Worker's calls; `test/unit/durable-objects/replica/round-trips.scenario.ts` counts the hops that they take. Requests go to the isolate beside
 * replica 3, and replica 1 leads.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { FetchOptions } from './rig/platform/index.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, callsDuring, grant, named, RBAC, serviceAccountToken, statusOf } from './rig/support/api.ts';

const MAPS = `${CORE}/configmaps`;
const ROLES = `${RBAC}/namespaces/default/roles`;
const WIDGETS = '/apis/example.com/v1/namespaces/default/widgets';
const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
/** Sorted. The follower responds as soon as it has the entry. */
const WRITE = ['outcome@3', 'propose@1'];
const WIDGET = { apiVersion: 'example.com/v1', kind: 'Widget' };
const versions = (maximum: number) => [
  {
    name: 'v1',
    served: true,
    storage: true,
    schema: { openAPIV3Schema: { type: 'object', properties: { size: { type: 'integer', maximum } } } },
  },
];

let rig: Rig;
const tokens: Record<string, string> = { user: 'ann-token' };
const send = (path: string, options?: FetchOptions) => rig.json(path, { isolate: 2, ...options });
const status = (path: string, options?: FetchOptions) => statusOf(rig, path, { isolate: 2, ...options });
async function calls(path: string, options?: FetchOptions): Promise<string[]> {
  return (await callsDuring(rig, () => send(path, options))).sort();
}
const post = (name: string, rest?: object): FetchOptions => ({ method: 'POST', body: named(name, rest) });
const label = (value: string): FetchOptions => ({ method: 'PATCH', body: { metadata: { labels: { [value]: 'x' } } } });

async function firstEvent(query: string, isolate = 2): Promise<void> {
  const reader = (await rig.fetch(`/api/v1/namespaces?watch=1&${query}`, { isolate })).body!.getReader();
  expect(new TextDecoder().decode((await reader.read()).value)).toContain('ADDED');
  await reader.cancel();
}

beforeAll(async () => {
  const settings = {
    controlLoops: 'none',
    staticTokens: 'ann-token,ann,1\nbob-token,bob,2\nnode-token,system:node:n,3,system:nodes',
  };
  rig = await startRig({ rtt: 100, settings });
  tokens.admin = rig.adminToken;
  tokens.robot = await serviceAccountToken(rig, 'robot');
  for (const user of ['ann', 'system:serviceaccount:default:robot']) await grant(rig, user, 'cluster-admin');
  const spec = {
    group: 'example.com',
    scope: 'Namespaced',
    names: { plural: 'widgets', kind: 'Widget' },
    versions: versions(5),
  };
  await send(DEFINITIONS, post('widgets.example.com', { spec }));
  await send(WIDGETS, { isolate: 1 });
});
afterAll(() => rig?.stop());

describe('with 300 ms between regions', () => {
  beforeAll(() => rig.configure({ rtt: 300 }));

  it.each([0, 1, 2])('isolate %i reads and watches at the replica in its region', async (isolate) => {
    const first = await calls(`${MAPS}?resourceVersion=0`, { isolate });
    expect(first.filter((call) => !call.startsWith('peek'))).toEqual([`list@${isolate + 1}`]);
    const watch = await callsDuring(rig, () => firstEvent('resourceVersion=0', isolate));
    expect(new Set(watch.filter((call) => /^(watch|list)/.test(call)).map((call) => call.at(-1)))).toEqual(
      new Set([`${isolate + 1}`]),
    );
  });

  it('the replicas route shows locations and round trips', async () => {
    expect(await send('/gunwale/shards/main/replicas')).toMatchObject({
      members: { leader: 1 },
      nearest: 3,
      replicas: ['wnam', 'enam', 'weur'].map((location, i) => ({
        id: i + 1,
        location,
        roundTripMs: expect.any(Number),
      })),
    });
  });

  it('a write after a pause waits for no handshake', async () => {
    await sleep(4_000);
    await calls(MAPS, post('paused'));
    const [first] = await rig.trace({ from: 'worker-2', to: /\/main\/1/ });
    expect(first).toMatchObject({ kind: 'rpc', operation: 'propose' });
  });

  it('concurrent patches by a service account share proposals', async () => {
    await send(MAPS, { ...post('contended'), token: tokens.robot });
    const patch = (_: unknown, i: number) => send(`${MAPS}/contended`, { ...label(`l${i}`), token: tokens.robot });
    const made = await callsDuring(rig, () => Promise.all(Array.from({ length: 20 }, patch)));
    expect(made.filter((call) => call.endsWith('@1')).length).toBeLessThan(8);
    const { metadata } = await rig.json<{ metadata: { labels: object } }>(`${MAPS}/contended`);
    expect(Object.keys(metadata.labels)).toHaveLength(20);
  });

  it.each([
    { user: 'admin', isolates: 1, most: 4 },
    { user: 'robot', isolates: 1, most: 4 },
    { user: 'user', isolates: 3, most: 18 },
  ])('30 Roles by $user through $isolates isolates take at most $most proposals', async ({ user, isolates, most }) => {
    const create = (_: unknown, i: number) =>
      send(ROLES, { ...post(`${user}-${i}`), token: tokens[user], isolate: 2 - (i % isolates) });
    const made = await callsDuring(rig, () => Promise.all(Array.from({ length: 30 }, create)));
    expect(made.filter((call) => call.startsWith('propose')).length).toBeLessThanOrEqual(most);
  });

  it('the first write after a restart of all replicas succeeds without a timeout', async () => {
    await rig.restart();
    const logged = rig.logs.length;
    expect(await status(MAPS, post('restarted'))).toBe(201);
    expect(rig.logs.slice(logged).filter(({ message }) => /^call to replica main.*timed out/.test(message))).toEqual(
      [],
    );
    await expect.poll(() => send('/gunwale/shards/main/replicas')).toMatchObject({ members: { leader: 1 } });
  });

  it('a watch that resumes after a revocation gets 403', async () => {
    const revoke = await grant(rig, 'bob', 'cluster-admin');
    await send(MAPS, { token: 'bob-token' });
    await revoke();
    expect(await status(`${MAPS}?watch=1&resourceVersion=1`, { token: 'bob-token' })).toBe(403);
  });
});

describe('from a warm isolate', () => {
  beforeAll(() => rig.configure({ rtt: 100 }));

  it('further pods reuse what admission has read, and still see a change from another isolate', async () => {
    // Its own account: one that changes elsewhere is not cached for a while.
    await send(`${CORE}/serviceaccounts`, post('puller'));
    const spec = {
      serviceAccountName: 'puller',
      priorityClassName: 'system-node-critical',
      containers: [{ name: 'c', image: 'i' }],
    };
    await send(`${CORE}/pods`, post('cached-0', { spec }));
    expect(await calls(`${CORE}/pods`, post('cached-1', { spec }))).toEqual(['outcome@3', 'proposeif@1']);
    const body = { imagePullSecrets: [{ name: 'new' }] };
    await send(`${CORE}/serviceaccounts/puller`, { method: 'PATCH', body, isolate: 0 });
    expect(await send(`${CORE}/pods`, post('cached-2', { spec }))).toMatchObject({ spec: body });
  });

  describe.each(['admin', 'user', 'robot'])('as %s', (user) => {
    it.each([
      [MAPS, { apiVersion: 'v1', kind: 'ConfigMap' }],
      [ROLES, { apiVersion: 'rbac.authorization.k8s.io/v1', kind: 'Role' }],
      [WIDGETS, WIDGET],
    ])('each verb on %s calls the leader once at most', async (path, type) => {
      const [token, object] = [tokens[user], `${path}/${user}`];
      const by = async (target: string, options?: FetchOptions) => calls(target, { ...options, token });
      // A service account is read beside the data, not before it.
      const read = (operation: string, prefix = '') => [
        ...(user === 'robot' ? [`${prefix}get@3`] : []),
        `${prefix}${operation}@3`,
      ];
      await by(path);
      const [write, change] = [WRITE, ['nearget@3', ...WRITE]];
      expect(await by(path, post(user, type))).toEqual(write);
      expect(await by(object, label('patched'))).toEqual(change);
      const headers = { 'content-type': 'application/apply-patch+yaml' };
      const body = { ...type, metadata: { name: user, labels: { applied: 'x' } } };
      expect(await by(`${object}?fieldManager=test`, { method: 'PATCH', headers, body })).toEqual(change);
      const { metadata } = await rig.json<{ metadata: object }>(object, { isolate: 0 });
      expect(await by(object, { method: 'PUT', body: { ...type, metadata: { ...metadata, labels: {} } } })).toEqual(
        write,
      );
      expect(await by(object)).toEqual(read('get', 'near'));
      expect(await by(path)).toEqual(read('list', 'near'));
      expect(await by(`${object}?resourceVersion=0`)).toEqual(read('get'));
      expect(await by(`${path}?resourceVersion=0`)).toEqual(read('list'));
      expect(await by(object, { method: 'DELETE' })).toEqual(change);
    });
  });

  it('requests that need more state read it first', async () => {
    await send(MAPS, { ...post('unseen'), isolate: 0 });
    const pod = { spec: { serviceAccountName: 'robot', containers: [{ name: 'c', image: 'i' }] } };
    const seen = {
      unseen: await calls(`${MAPS}/unseen`, label('a')),
      unchanged: await calls(`${MAPS}/unseen`, label('a')),
      changedElsewhere: await send(`${MAPS}/unseen`, { ...label('b'), isolate: 0 }).then(() =>
        calls(`${MAPS}/unseen`, label('c')),
      ),
      policyChanged: await send(ROLES, { ...post('elsewhere'), isolate: 0 }).then(() => calls(MAPS, post('after'))),
      collection: await calls(`${MAPS}?labelSelector=a`, { method: 'DELETE' }),
      pod: await calls(`${CORE}/pods`, post('p', pod)),
      service: await calls(`${CORE}/services`, post('s', { spec: { ports: [{ port: 80 }] } })),
      discovery: await calls('/apis'),
      watch: (await callsDuring(rig, () => firstEvent('resourceVersion=0&labelSelector=!x'))).sort(),
    };
    expect(seen).toEqual({
      unseen: ['nearget@3', ...WRITE],
      unchanged: ['nearget@3', 'nearget@3'],
      changedElsewhere: ['nearget@3', ...WRITE],
      policyChanged: ['outcome@3', 'outcome@3', 'peekpolicy@3', 'propose@1', 'propose@1'],
      collection: ['nearlist@3', ...WRITE],
      pod: ['nearget@3', 'nearlist@3', 'outcome@3', 'proposeif@1'],
      service: ['nearget@3', 'outcome@3', 'proposeif@1'],
      discovery: ['nearpolicy@3'],
      watch: ['nearpolicy@3', 'watches@3'],
    });
  });

  it("a kubelet's get and token request read from the follower, and see a deletion elsewhere", async () => {
    const spec = { nodeName: 'n', serviceAccountName: 'robot', containers: [{ name: 'c', image: 'i' }] };
    const { metadata } = await rig.json<{ metadata: { uid: string } }>(`${CORE}/pods`, post('bound', { spec }));
    const boundObjectRef = { apiVersion: 'v1', kind: 'Pod', name: 'bound', uid: metadata.uid };
    const [pod, account, token] = [`${CORE}/pods/bound`, `${CORE}/serviceaccounts/robot/token`, 'node-token'];
    const request = { token, body: { spec: { boundObjectRef } } };
    expect(await calls(pod, { token })).toEqual(['nearget@3', 'nearget@3']);
    expect(await calls(account, request)).toEqual(['get@1', ...Array(4).fill('nearget@3'), 'nearlist@3']);
    await send(`${pod}?gracePeriodSeconds=0`, { method: 'DELETE', isolate: 0 });
    expect(await Promise.all([status(pod, { token }), status(account, request)])).toEqual([403, 403]);
  });

  it('a definition changed in another isolate applies to the next write', async () => {
    const limit = (maximum: number) =>
      send(`${DEFINITIONS}/widgets.example.com`, {
        method: 'PATCH',
        body: { spec: { versions: versions(maximum) } },
        isolate: 0,
      });
    await limit(1);
    expect(await status(WIDGETS, post('sized', { ...WIDGET, size: 3 }))).toBe(422);
    await limit(9);
    expect(await status(WIDGETS, post('sized', { ...WIDGET, size: 3 }))).toBe(201);
  });

  it.each<[string, string, FetchOptions]>([
    ['create', MAPS, post('revoked')],
    ['patch', `${MAPS}/paused`, label('revoked')],
    ['policy', ROLES, post('revoked')],
    ['invalid', MAPS, post('NOT VALID')],
    ['list', WIDGETS, {}],
    ['watch', `${WIDGETS}?watch=1`, {}],
  ])('a service account deleted in another isolate is rejected at once: %s', async (name, path, options) => {
    const token = await serviceAccountToken(rig, name);
    await grant(rig, `system:serviceaccount:default:${name}`, 'cluster-admin');
    await send(MAPS, { token });
    await send(`${CORE}/serviceaccounts/${name}`, { method: 'DELETE', isolate: 0 });
    expect(await status(path, { ...options, token })).toBe(401);
    expect(JSON.stringify(await send(path.split('?')[0]!))).not.toContain('revoked');
  });

  it('a service account that was only changed keeps writing', async () => {
    await send(`${CORE}/serviceaccounts/robot`, { ...label('changed'), isolate: 0 });
    expect(await status(`${MAPS}/paused`, { ...label('kept'), token: tokens.robot })).toBe(200);
  });

  it("serves a selector and headers just under the edge's limits", async () => {
    const query = `labelSelector=${Array.from({ length: 2_400 }, (_, i) => `!k${i}`).join()}`;
    expect(await status(`${MAPS}?${query}`, { headers: { 'x-large': 'x'.repeat(100_000) } })).toBe(200);
    await firstEvent(query);
    expect(await status(`${MAPS}?${query}&${query}`)).toBe(414);
  });
});

describe('platform errors', () => {
  async function fail(kind: 'overloaded' | 'retryable', id: number, isolate: number): Promise<void> {
    await rig.configure({ faults: [{ kind, from: `worker-${isolate}`, to: `default/main/${id}` }] });
    await rig.resetCounts();
    onTestFinished(() => rig.configure({ faults: [] }));
  }
  const logs = () => rig.logs.map(({ message }) => message).join('\n');

  it('an overloaded nearest replica is passed over', async () => {
    await fail('overloaded', 3, 2);
    expect(await status(`${MAPS}?resourceVersion=0`)).toBe(200);
  });

  it('an overloaded leader is called once, and only a read gets Retry-After', async () => {
    await send(MAPS, { isolate: 1 });
    await fail('overloaded', 1, 1);
    const write = await rig.fetch(MAPS, { ...post('overloaded'), isolate: 1 });
    expect([write.status, write.headers.get('retry-after')]).toEqual([504, null]);
    expect(await rig.trace({ from: 'worker-1', operation: /^propose/ })).toHaveLength(1);
    await rig.configure({ faults: [{ kind: 'overloaded', from: 'worker-1' }] });
    const read = await rig.fetch(MAPS, { isolate: 1 });
    expect([read.status, read.headers.get('retry-after')]).toEqual([429, '1']);
    await expect.poll(logs).toContain('call to replica main/1 failed (overloaded)');
  });

  it('a retryable error is logged and the write succeeds', async () => {
    await fail('retryable', 1, 0);
    expect(await status(MAPS, { ...post('retried'), isolate: 0 })).toBe(201);
    await expect.poll(logs).toContain('call to replica main/1 failed (retryable)');
  });
});
