import { beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { type OwnerQuota, QUOTAS_PATH } from '../../../../src/apiserver/tenants/owner-quota.ts';
import { type ClusterUsage, USAGE_PATH } from '../../../../src/apiserver/tenants/usage.ts';
import { OPERATOR_LIMITS } from '../../../../src/management/quotas/operator-limits.ts';
import { steps } from '../../../../src/management/steps.ts';
import type { Answer } from '../../../support/app.ts';
import { bucketOver } from '../snapshots/bucket.ts';
import { MemoryTelemetry } from '../usage/support.ts';
import { adminToken, CLUSTERS, Management, manifest } from './support.ts';

const QUOTAS = `/clusters/system${QUOTAS_PATH}`;
const HOUR = 3_600_000;
const owners = Array.from({ length: 12 }, (_, i) => `owner-${i}`);

let m: Management;
/** Each test has its own owner, with one cluster of the same name. */
let owner: string;
beforeAll(async () => {
  m = await Management.start();
  await m.update('system', {
    settings: { staticTokens: ['bob', ...owners].map((name) => `${name},${name},`).join('\n') },
  });
  await m.grant('bob', 'create');
});
beforeEach(async () => {
  m.steps = { restore: steps.restore! };
  owner = owners.pop()!;
  await m.grant(owner, 'create');
  await m.create(owner, { limits: { watches: 7 }, settings: adminToken('t') }, owner);
});

const own = (method: string, path = '', body?: object): Promise<Answer> =>
  m.call(method, `${CLUSTERS}/${owner}${path}`, body, owner);
const tryCreate = (spec: object = {}, user = owner): Promise<Answer> =>
  m.call('POST', `${CLUSTERS}?dryRun=All`, manifest('x', spec), user);
const remove = (name: string, user?: string): Promise<void> =>
  m.change('DELETE', `${CLUSTERS}/${name}`, undefined, user);
const download = async (): Promise<string> =>
  (await m.fetch('GET', `${CLUSTERS}/${owner}/snapshot`, undefined, owner)).text();
const retained = async (): Promise<OwnerQuota[]> =>
  (await m.call('GET', QUOTAS)).body.items.filter(({ spec }: OwnerQuota) => spec.owner === owner);
const lift = async (): Promise<void> => m.change('DELETE', `${QUOTAS}/${(await retained())[0]!.metadata.name}`);
const rejected = (text: string): object => ({ status: 403, body: { message: expect.stringContaining(text) } });

async function restore(name: string, body: string): Promise<object> {
  const path = `${CLUSTERS}/${name}/restore`;
  const { id } = (await m.call('POST', path, undefined, owner)).body;
  const init = { method: 'PUT', body, headers: { authorization: `Bearer ${owner}` } };
  const response = await m.deployment.fetch(new Request(`https://test${path}?id=${id}&part=0`, init));
  await m.settle();
  return { status: response.status, body: await response.json() };
}

test("the operator's suspension leaves an owner only reads, and ends with the operator's deletion", async () => {
  const file = await download();
  await m.update(owner, { suspended: true });
  for (const response of [
    await own('PATCH', '', { spec: { ttl: '1s' } }),
    await own('PATCH', '', { spec: { replicas: 5 } }),
    await own('PATCH', '', { spec: { version: '1.37' } }),
    await own('PATCH', '', { spec: { encryption: { keyVersion: 2 } } }),
    await own('PATCH', '', {
      metadata: { ownerReferences: [{ apiVersion: 'v1', kind: 'Node', name: 'a', uid: 'a' }] },
    }),
    await own('GET', '/snapshot'),
    await own('POST', '/rotate', { phase: 'begin' }),
    await own('POST', '/kubeconfig', {}),
    await own('DELETE'),
  ])
    expect(response).toMatchObject(rejected('suspended by "gunwale:operator"'));
  expect([(await own('GET')).status, (await own('GET', '/credentials')).status]).toEqual([200, 200]);
  await m.create('beside', {}, owner);
  expect(await restore('beside', file)).toMatchObject(rejected(`the operator suspended cluster ${owner}`));
  await remove(owner);
  expect(await retained()).toEqual([]);
});

test('a suspension outlasts the TTL until the operator lifts it', async () => {
  await m.update(owner, { ttl: '1h' }, owner);
  await m.update(owner, { suspended: true });
  await m.settle(2 * HOUR);
  expect((await m.get(owner)).code).toBe(404);
  expect(await tryCreate()).toMatchObject(rejected(`suspended or limited the deleted cluster ${owner}`));
  expect((await tryCreate({}, 'bob')).status).toBe(201);
  await lift();
  expect((await tryCreate()).status).toBe(201);
});

test("an owner's own suspension and limits leave nothing behind, nor does a raised limit", async () => {
  await m.update(owner, { limits: { watches: 9, storage: '2Gi' } });
  await m.update(owner, { suspended: true, limits: { storage: '8Mi' } }, owner);
  await remove(owner, owner);
  expect(await retained()).toEqual([]);
});

test("the operator's limits pass to every cluster that is created after the deletion, until they are lifted", async () => {
  await m.update(owner, { limits: { requestsPerSecond: 5 } });
  await own('PATCH', '', { metadata: { annotations: { [OPERATOR_LIMITS]: null } } });
  await own('DELETE', '?dryRun=All');
  expect((await tryCreate()).body.spec.limits).toBeUndefined();
  await own('DELETE');
  const { body, headers } = await tryCreate();
  expect(body.spec.limits).toEqual({ requestsPerSecond: 5 });
  expect(headers.get('warning')).toContain(`deleted cluster ${owner}`);
  expect(await tryCreate({ limits: { requestsPerSecond: 6 } })).toMatchObject(
    rejected('requestsPerSecond=5 from quota'),
  );
  expect((await tryCreate({ limits: { storage: [] } })).status).toBe(422);
  await m.settle();
  await m.create(owner, {}, owner);
  expect(await own('PATCH', '', { spec: { limits: null } })).toMatchObject(rejected('raising spec.limits'));
  await lift();
  await remove(owner, owner);
  expect((await tryCreate()).body.spec.limits).toBeUndefined();
});

test("copies of copies keep the operator's limits, and their deletions share one quota", async () => {
  await m.update(owner, { limits: { storage: '64Mi' } });
  await m.create('restored', {}, owner);
  expect(await restore('restored', await download())).toMatchObject({
    body: { message: expect.stringContaining('storage=64Mi') },
  });
  await m.create('clone', { from: 'restored' }, owner);
  expect((await tryCreate({ from: 'clone' })).body.spec.limits).toEqual({ storage: '64Mi' });
  await m.update('clone', { limits: { watches: 3 } });
  await Promise.all(['clone', 'restored'].map((name) => remove(name, owner)));
  expect(await retained()).toMatchObject([{ spec: { limits: { storage: '64Mi', watches: 3 } } }]);
});

test('snapshotsPerDay bounds downloads and bulk changes, but not those of the operator', async () => {
  await m.update(owner, { limits: { snapshotsPerDay: 2 } });
  const files = await Promise.all(Array.from({ length: 5 }, download));
  expect(files.filter((file) => file.includes('2 snapshot downloads a day'))).toHaveLength(3);
  const changes = [
    () => own('PATCH', '?dryRun=All', { spec: { version: '1.37' } }),
    () => tryCreate({ from: owner, version: '1.37' }),
    () => own('POST', '/restore'),
  ];
  for (const change of changes) expect((await change()).status).toBeLessThan(300);
  await m.update(owner, { replicas: 5 }, owner);
  for (const spec of [{ replicas: 1 }, { locations: ['oc'] }, { encryption: { keyVersion: 2 } }])
    changes.push(() => own('PATCH', '', { spec }));
  for (const change of changes) expect(await change()).toMatchObject(rejected('try again in 360 min'));
  await m.update(owner, { ttl: '99h' }, owner);
  await m.update(owner, { replicas: 1 });
  await m.settle(12 * HOUR);
  expect(await download()).toContain('"checksum"');
  expect(await own('GET', '/snapshot')).toMatchObject(rejected('spec.limits.snapshotsPerDay'));
});

test('each bulk operation adds what it reads and writes to the usage and its cost', async () => {
  const megabyte = { metadata: { name: 'large' }, data: { a: 'A'.repeat(1e6) } };
  await m.change('POST', `/clusters/${owner}/api/v1/namespaces/default/secrets`, megabyte, 't');
  // The ledger reads the system clock. The deployment's is hours ahead by now, perhaps in the next month.
  vi.setSystemTime(m.deployment.now());
  onTestFinished(() => void vi.useRealTimers());
  m.deployment.env.USAGE = new MemoryTelemetry().env.TELEMETRY;
  const usage = async (name: string): Promise<ClusterUsage | undefined> => {
    const tenant = await m.deployment.find(name);
    return (await m.call('GET', `/clusters/system${USAGE_PATH}`)).body.items.find(
      ({ uid }: ClusterUsage) => uid === tenant?.ref.uid,
    );
  };
  const megabytesOf = async (act: () => Promise<unknown>, name = owner): Promise<number> => {
    const before = await usage(name);
    await act();
    await m.settle();
    const after = (await usage(name))!;
    expect(after.dollars).toBeGreaterThan(before?.dollars ?? 0);
    expect(after.transferredRecords).toBeGreaterThan(before?.transferredRecords ?? 0);
    return Math.floor((after.transferredBytes - (before?.transferredBytes ?? 0)) / 1e6);
  };
  expect(await megabytesOf(download)).toBe(1);
  const file = await download();
  // The upload, the objects that it replaces, and the new ones.
  expect(await megabytesOf(() => restore(owner, file))).toBe(3);
  expect(await megabytesOf(() => m.create('paid', { from: owner }, owner), 'paid')).toBe(2);
  expect(await megabytesOf(() => own('PATCH', '?dryRun=All', { spec: { version: '1.37' } }))).toBe(1);
  m.deployment.env.SNAPSHOTS = bucketOver(new Map());
  m.steps = { snapshots: steps.snapshots!, encryption: steps.encryption! };
  expect(await megabytesOf(() => m.update(owner, { encryption: { keyVersion: 2 } }, owner))).toBe(2);
  // The objects, and the larger encrypted file as it is written and verified.
  expect(await megabytesOf(() => m.update(owner, { snapshots: { interval: '1h' } }, owner))).toBe(4);
  delete m.deployment.env.USAGE;
});
