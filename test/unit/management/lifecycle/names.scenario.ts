/** Two repositories with the roles and the quota of the CI example. */
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { OWNER_ANNOTATION } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { progressOf } from '../../../../src/apiserver/tenants/conditions.ts';
import { QUOTAS_PATH } from '../../../../src/apiserver/tenants/owner-quota.ts';
import { projectFile } from '../../../../src/local/project.ts';
import { ownerId } from '../../../../src/management/lifecycle/guards/owners.ts';
import { CLUSTERS, Management, manifest } from './support.ts';

const QUOTAS = `/clusters/system${QUOTAS_PATH}`;
const example = parseAllDocuments(readFileSync(projectFile('docs/examples/ci-clusters.yaml'), 'utf8'));
const [, role, binding, quota] = example.map((document) => document.toJS());

const m = await Management.start();
const staticTokens = ['web,web,7', 'api,api,8', 'none,none,', 'star,star,*', 'ann,ann,']
  .map((line) => `${line},ci:my-org`)
  .join('\n');
await m.update('system', { settings: { staticTokens } });
for (const object of [role, binding, quota])
  await m.change('POST', `/clusters/system/apis/${object.apiVersion}/${object.kind.toLowerCase()}s`, object);

const setNames = (name: string, owner: string, names: string[]): Promise<void> =>
  m.change('POST', QUOTAS, { ...quota, metadata: { name }, spec: { owner, names } });
const tryCreate = async (user: string, name: string, metadata?: object): Promise<number> =>
  (await m.call('POST', `${CLUSTERS}?dryRun=All`, manifest(name, {}, metadata), user)).status;

test("a repository cannot take the name of the operator's deleted cluster", async () => {
  await m.create('staging');
  await m.change('DELETE', `${CLUSTERS}/staging`);
  const message = 'may not use the name "staging": quota default allows *-8-{word}';
  await expect(m.create('staging', {}, 'api')).rejects.toThrow(message);
  const apply = { 'content-type': 'application/apply-patch+yaml' };
  await expect(
    m.change('PATCH', `${CLUSTERS}/staging?fieldManager=a`, manifest('staging'), 'api', apply),
  ).rejects.toThrow(message);
});

test.each([
  { name: 'preview-7-42' },
  { name: 'preview-8-7-42' },
  { name: 'preview-7-8' },
  { generateName: 'preview-7-' },
])('only its own repository can take %j', async (metadata) => {
  const statuses = await Promise.all(['web', 'api', 'none', 'star'].map((user) => tryCreate(user, '', metadata)));
  expect(statuses).toEqual([201, 403, 403, 403]);
});

test("a transfer needs a name of the new owner's, and a stricter quota leaves the cluster usable", async () => {
  await m.create('shop-7-1', {}, 'web');
  const transfer = (): Promise<void> =>
    m.change('PATCH', `${CLUSTERS}/shop-7-1`, { metadata: { annotations: { [OWNER_ANNOTATION]: 'ann' } } });
  await expect(transfer()).rejects.toThrow("only in the owner's own requests");
  await setNames('shops', 'ann', ['shop-*']);
  await transfer();
  await setNames('stricter', 'ann', ['*-{owner-id}']);
  await m.update('shop-7-1', { replicas: 5 }, 'ann');
  const id = (await ownerId('ann')).slice(0, 16);
  expect(await Promise.all([`shop-${id}`, 'shop-a', `a-${id}`].map((name) => tryCreate('ann', name)))).toEqual([
    201, 403, 403,
  ]);
});

test.each(['', 'A', 'a.*', '{user}', '{uid'])('the pattern %j is rejected', async (pattern) => {
  await expect(setNames('bad', 'ann', [pattern])).rejects.toThrow('spec.names[0]');
});

describe("an owner's finalizer", () => {
  const name = 'held-8-1';
  const path = `${CLUSTERS}/${name}`;
  const annotations = { 'tenancy.gunwale.dev/operator-finalizers': 'a.test/owner' };
  const create = (): Promise<void> =>
    m.change('POST', CLUSTERS, manifest(name, { ttl: '1h' }, { finalizers: ['a.test/owner'], annotations }), 'api');
  const ends: [string, () => Promise<void>][] = [
    ["the operator's deletion", () => m.change('DELETE', path)],
    ['the deletion of a collection', () => m.change('DELETE', `${CLUSTERS}?fieldSelector=metadata.name=${name}`)],
    ['the TTL', () => m.settle(7_200_000).then(() => m.settle(-7_200_000))],
  ];

  test.each(ends)("does not outlast %s, also after the owner's own", async (_, end) => {
    for (const ownerFirst of [false, true]) {
      await create();
      if (ownerFirst) {
        await m.change('DELETE', path, undefined, 'api');
        await m.change('DELETE', `${path}?dryRun=All`);
        expect((await m.condition(name, 'Reconciled'))?.message).toContain('finalizer a.test/owner');
      }
      await end();
      expect((await m.inventory()).filter((key) => key.includes(name))).toEqual([]);
    }
  });

  test("that a deletion adds after the operator's keeps no data, and does not outlast the next", async () => {
    await create();
    const { uid } = (await m.call('DELETE', path)).body.metadata;
    const hasData = (): boolean => [...m.deployment.storage.shards.keys()].some((key) => key.includes(uid));
    expect(hasData()).toBe(true);
    await m.change('DELETE', path, { propagationPolicy: 'Foreground' }, 'api');
    expect((await m.get(name)).metadata.finalizers).toEqual(['foregroundDeletion']);
    expect(hasData()).toBe(false);
    await m.change('DELETE', path);
    expect((await m.inventory()).filter((key) => key.includes(name))).toEqual([]);
  });

  test("goes without the operator's own, which the wait names", async () => {
    await create();
    await m.change('PATCH', path, { metadata: { finalizers: ['a.test/owner', 'a.test/operator'] } });
    await m.change('DELETE', path);
    expect(progressOf(await m.get(name))).toMatch(/finalizer a.test\/operator$/);
    await m.change('PATCH', path, { metadata: { finalizers: null } });
  });
});
