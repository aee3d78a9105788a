import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { makeAuthority } from '../../../../src/apiserver/tenants/pki.ts';
import { replaceTimers } from '../../../../src/management/lifecycle/runs/timers.ts';
import { reportSize } from '../../../../src/management/lifecycle/status.ts';
import { adminToken, CLUSTERS, Management, manifest, reconcileCluster } from './support.ts';

const HOUR = 3_600_000;
const POD = { metadata: { name: 'p' }, spec: { containers: [{ name: 'c', image: 'i' }] } };
const pods = (cluster: string): string => `/clusters/${cluster}/api/v1/namespaces/default/pods`;

let m: Management;
beforeEach(async () => {
  m = await Management.start();
});
afterEach(() => {
  vi.restoreAllMocks();
});

test('a manifest without a spec becomes ready and leaves no timer', async () => {
  await m.create('a');
  expect((await m.get('a')).status).toMatchObject({
    observedGeneration: 1,
    url: 'https://test/clusters/a',
    placement: m.deployment.placement,
    conditions: [
      { type: 'Ready', status: 'True' },
      { type: 'Reconciled', status: 'True' },
    ],
  });
  expect(m.scheduler.nextDue).toBe(Infinity);
});

test('changed settings replace the earlier ones', async () => {
  await m.create('a', { settings: adminToken('first') });
  await m.update('a', { settings: adminToken('second') });
  expect((await m.call('GET', pods('a'), undefined, 'first')).status).toBe(401);
  expect((await m.call('GET', pods('a'), undefined, 'second')).status).toBe(200);
});

test('a new client CA is published for aggregated API servers', async () => {
  await m.create('a', { settings: adminToken('t') });
  const { cert } = await makeAuthority();
  await m.update('a', { settings: { clientCA: cert } });
  const path = '/clusters/a/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication';
  expect((await m.call('GET', path, undefined, 't')).body.data['client-ca-file']).toContain(cert);
});

test('a clone never copies a later cluster with the name of its source', async () => {
  vi.spyOn(console, 'error').mockReturnValue();
  await m.create('source');
  await m.call('POST', CLUSTERS, manifest('copy', { from: 'source' }));
  await m.call('DELETE', `${CLUSTERS}/source`);
  await reconcileCluster(m.deployment, 'source', {});
  await m.call('POST', CLUSTERS, manifest('source'));
  await reconcileCluster(m.deployment, 'source', {});
  await m.settle();
  expect(await m.condition('copy', 'Ready')).toMatchObject({
    reason: 'ProvisioningFailed',
    message: expect.stringContaining('was deleted'),
  });
});

test('the object of default sets its limits and leaves its settings alone', async () => {
  const tenant = await m.deployment.create('default', { eventTTLSeconds: 7 });
  await m.update('default', { limits: { watches: 50 } });
  expect(await tenant.settings()).toMatchObject({ settings: { eventTTLSeconds: 7 }, limits: { watches: 50 } });
});

test('a TTL can be extended or removed, and survives a restart', async () => {
  for (const name of ['short', 'extended', 'kept']) await m.create(name, { ttl: '1h' });
  await m.update('extended', { ttl: '3h' });
  await m.update('kept', { ttl: null });
  m.restart();
  await m.settle(2 * HOUR);
  expect((await m.get('short')).code).toBe(404);
  expect(m.scheduler.nextDue).toBe(Date.parse((await m.get('extended')).status.expiresAt));
  await m.settle(2 * HOUR);
  expect((await m.get('extended')).code).toBe(404);
  expect(Object.keys((await m.get('kept')).status)).not.toContain('expiresAt');
  expect(m.scheduler.nextDue).toBe(Infinity);
});

test('one expiry among 3,000 timers reads fewer than 100 of them', async () => {
  const system = m.deployment.storage.shards.get('system')!;
  const dueAt = Date.now() + 9 * HOUR;
  const operations = Array.from({ length: 3_000 }, (_, i) =>
    replaceTimers([], { name: `c${i}`, dueAt, failures: 0 }),
  ).flat();
  await system.propose({ conditions: [], operations });
  await m.create('a', { ttl: '1h' });
  const list = vi.spyOn(system, 'list');
  m.restart();
  await m.settle(2 * HOUR);
  expect((await m.get('a')).code).toBe(404);
  expect(list.mock.settledResults.flatMap(({ value }) => value.records).length).toBeLessThan(100);
  expect(m.scheduler.nextDue).toBe(dueAt);
});

test('a stalled cluster delays no other, and a change during its run is applied afterwards', async () => {
  let resume: (() => void) | undefined;
  m.steps = {
    async stall({ cluster }) {
      if (cluster.metadata.name === 'slow' && resume === undefined)
        await new Promise<void>((resolve) => {
          resume = resolve;
        });
      return {};
    },
  };
  await m.call('POST', CLUSTERS, manifest('slow'));
  while (resume === undefined) await m.poll();
  await m.call('PATCH', `${CLUSTERS}/slow`, { spec: { settings: adminToken('late') } });
  await m.call('POST', CLUSTERS, manifest('fast'));
  while ((await m.condition('fast', 'Reconciled'))?.status !== 'True') await m.poll();
  expect(await m.condition('slow', 'Reconciled')).toBeUndefined();
  resume();
  await m.settle();
  expect((await m.call('GET', pods('slow'), undefined, 'late')).status).toBe(200);
});

test('a failing step is reported, backs off, and stops neither later steps nor the TTL', async () => {
  m.steps = {
    broken: () => Promise.reject(new Error('no bucket')),
    later: async () => ({ status: { sizeBytes: 2048 } }),
  };
  await m.create('a', { ttl: '1h' });
  expect(await m.condition('a', 'Reconciled')).toMatchObject({ reason: 'Failed', message: 'broken: no bucket' });
  expect((await m.get('a')).status.size).toBe('2Ki');
  for (const delay of [500, 1_000, 2_000]) {
    expect(m.scheduler.nextDue - m.deployment.now().getTime()).toBe(delay);
    await m.settle(delay);
  }
  await m.settle(2 * HOUR);
  expect((await m.get('a')).code).toBe(404);
});

test("a deleted tenant's size report does not reach a new cluster of its name", async () => {
  await m.create('a');
  const { ref } = (await m.deployment.find('a'))!;
  expect(await reportSize(m.deployment, ref, 4096)).toBe(true);
  await m.change('DELETE', `${CLUSTERS}/a`);
  await m.create('a');
  expect(await reportSize(m.deployment, ref, 4096)).toBe(false);
  expect((await m.get('a')).status.sizeBytes).toBeUndefined();
});

test('system keeps serving after one of its requests has met a purged cluster', async () => {
  await m.create('a');
  m.deployment.storage.purged.add((await m.deployment.find('a'))!.ref.uid);
  expect((await m.fetch('POST', `${CLUSTERS}/a/restore`)).ok).toBe(false);
  expect((await m.call('GET', CLUSTERS)).status).toBe(200);
});

test.each([
  ['a creation', {}, 6],
  ['a clone', { from: 'source' }, 12],
])('%s takes a fixed number of quorum rounds', async (_, spec, rounds) => {
  await m.create('source');
  await m.call('POST', CLUSTERS, manifest('a', spec));
  const counted: string[] = [];
  m.deployment.storage.intercept = (uid, method, args) => {
    const isConfirmed = method === 'work' ? args[1] === undefined : JSON.stringify(args).includes('"linearizable"');
    if (method === 'propose' || method === 'policyChanges' || isConfirmed) counted.push(`${method} ${uid}`);
  };
  await reconcileCluster(m.deployment, 'a');
  expect(counted).toHaveLength(rounds);
  expect(await m.condition('a', 'Reconciled')).toMatchObject({ status: 'True' });
});

/** Runs the controller until it crashes before its nth write or purge. False if it needed fewer. */
async function crashAt(write: number): Promise<boolean> {
  const { deployment } = m;
  let left = write;
  const check = (writes: boolean): void => {
    if (writes) left--;
    if (left <= 0) throw new Error('crash');
  };
  const purge = deployment.purge.bind(deployment);
  vi.spyOn(console, 'error').mockReturnValue();
  vi.spyOn(deployment, 'purge').mockImplementation(async (ref) => {
    check(true);
    await purge(ref);
  });
  deployment.storage.intercept = (_, method) => check(method === 'propose');
  await m.settle();
  deployment.storage.intercept = undefined;
  vi.restoreAllMocks();
  m.restart();
  return left <= 0;
}

test.each([
  ['resumed', 0, 6],
  ['deleted', 0, 6],
  ['resumed', 1, 7],
])(
  'a creation that crashes at any write can be %s, with %d simulated nodes',
  async (outcome, simulatedNodes, writes) => {
    const before = await m.inventory();
    let write = 0;
    for (let crashed = true; crashed;) {
      const name = `c${++write}`;
      await m.call('POST', CLUSTERS, manifest(name, { ttl: '1h', settings: { ...adminToken('t'), simulatedNodes } }));
      crashed = await crashAt(write);
      if (outcome === 'resumed') {
        await m.settle();
        expect(await m.condition(name, 'Reconciled')).toMatchObject({ status: 'True' });
        expect((await m.call('POST', pods(name), POD, 't')).status).toBe(201);
      }
      await m.change('DELETE', `${CLUSTERS}/${name}`);
      expect(await m.inventory()).toEqual(before);
    }
    expect(write).toBe(writes);
  },
);

test('an expiry that crashes at any write leaks nothing', async () => {
  const before = await m.inventory();
  let write = 0;
  for (let crashed = true; crashed;) {
    m.elapsedMs = 0;
    await m.create('a', { ttl: '1h' });
    m.elapsedMs = 2 * HOUR;
    crashed = await crashAt(++write);
    await m.settle();
    expect(await m.inventory()).toEqual(before);
  }
  expect(write).toBe(10);
});
