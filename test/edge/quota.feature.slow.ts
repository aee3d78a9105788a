import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Rig, startRig } from './rig/rig.ts';

const QUOTA = 8 << 20;
const NAMESPACE = '/api/v1/namespaces/full';
const MAPS = `${NAMESPACE}/configmaps`;
const OTHER_MAPS = '/api/v1/namespaces/default/configmaps';
/** What kube-apiserver 1.36.3 returns once etcd has reached its quota. */
const NO_SPACE = {
  kind: 'Status',
  apiVersion: 'v1',
  metadata: {},
  status: 'Failure',
  message: 'etcdserver: mvcc: database space exceeded',
  code: 500,
};
const EVENTUALLY = { timeout: 90_000, interval: 500 };

let rig: Rig;
beforeAll(async () => {
  rig = await startRig({ databaseBytes: 2 * QUOTA, settings: { storageQuotaBytes: QUOTA } });
  await rig.json('/api/v1/namespaces', { body: { metadata: { name: 'full' } } });
  await rig.json(MAPS, { body: { metadata: { name: 'held', finalizers: ['example.com/hold'] }, data: { a: '1' } } });
});
afterAll(() => rig?.stop());

async function code(...request: Parameters<Rig['fetch']>): Promise<number> {
  const response = await rig.fetch(...request);
  await response.arrayBuffer();
  return response.status;
}
const patch = (body: object) => code(`${MAPS}/held`, { method: 'PATCH', body });
const createOther = () => code(OTHER_MAPS, { body: { metadata: { generateName: 'other-' } } });

async function fill(): Promise<void> {
  const body = { metadata: { generateName: 'filler-' }, data: { a: 'x'.repeat(200_000) } };
  for (let created = 0; (await code(MAPS, { body })) === 201; created++) expect(created).toBeLessThan(QUOTA / 200_000);
}

it('refuses growth as kube-apiserver does', async () => {
  await fill();
  expect(await (await rig.fetch(MAPS, { body: { metadata: { name: 'a' } } })).json()).toEqual(NO_SPACE);
  expect(await patch({ metadata: { labels: { deletionTimestamp: 'no' } } })).toBe(500);
  expect(rig.logs.some(({ message }) => message.includes(`its quota is ${QUOTA}`))).toBe(true);
});

it('serves reads and updates of the same size, also after a restart', async () => {
  // Up to half of the database was the log, which a quiet group drops.
  await rig.provision({ storageQuotaBytes: QUOTA / 2 });
  await rig.restart();
  expect([await code(MAPS), await code('/readyz'), await patch({ data: { a: '2' } })]).toEqual([200, 200, 200]);
  expect(await createOther()).toBe(500);
});

it('can be raised while it is reached, up to what the platform holds', async () => {
  await expect(rig.provision({ storageQuotaBytes: 10e9 })).rejects.toThrow('at most 8 GiB');
  await rig.provision({ storageQuotaBytes: 1.5 * QUOTA });
  expect(await createOther()).toBe(201);
  await fill();
  await rig.provision({ storageQuotaBytes: QUOTA / 2 });
});

it('deletes a namespace with its finalizers', async () => {
  expect(await code(NAMESPACE, { method: 'DELETE' })).toBe(200);
  await expect.poll(async () => (await rig.fetch(`${MAPS}/held`)).text(), EVENTUALLY).toContain('deletionTimestamp');
  expect(await patch({ metadata: { finalizers: null } })).toBe(200);
  await expect.poll(() => code(NAMESPACE), EVENTUALLY).toBe(404);
  expect(await createOther()).toBe(500);
});

it('clears once the history is compacted', async () => {
  await rig.provision({ compactionIntervalSeconds: 1 });
  await expect.poll(createOther, EVENTUALLY).toBe(201);
});
