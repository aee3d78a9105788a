import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import {
  OWNER_ANNOTATION,
  SUSPENDED_BY_ANNOTATION,
  TENANCY_VERSION,
} from '../../../../../src/apiserver/tenants/cluster-resource.ts';
import { QUOTAS_PATH } from '../../../../../src/apiserver/tenants/owner-quota.ts';
import { steps } from '../../../../../src/management/steps.ts';
import type { Answer } from '../../../../support/app.ts';
import { Host } from '../../../controllers/hosted.ts';
import { adminToken, CLUSTERS, type Management, manifest } from '../support.ts';
import { HOUR, rejected, storeUnchecked, withOwners } from './support.ts';

const PATH = `${CLUSTERS}/a`;
const QUOTAS = `/clusters/system${QUOTAS_PATH}`;
const CONFIG_MAPS = '/clusters/a/api/v1/namespaces/default/configmaps';
const REMEDY = 'run "gunwale cluster update a --no-deletion-protection" first';
const PROTECTED = { deletionProtection: true, settings: adminToken('t') };

let m: Management;
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

const exists = async (name = 'a'): Promise<boolean> => (await m.get(name)).code !== 404;
const patch = (spec: object, user?: string): Promise<Answer> => m.call('PATCH', PATH, { spec }, user);
const begin = (query = '', name = 'a'): Promise<Answer> => m.call('POST', `${CLUSTERS}/${name}/restore${query}`);
const download = async (name: string): Promise<string> => (await m.fetch('GET', `${CLUSTERS}/${name}/snapshot`)).text();
const use = (): Promise<void> => m.change('POST', CONFIG_MAPS, { metadata: { name: 'data' }, data: { a: 'b' } }, 't');
const hasData = async (): Promise<boolean> =>
  (await m.call('GET', `${CONFIG_MAPS}/data`, undefined, 't')).status === 200;
const limitTTL = (): Promise<void> =>
  m.change('POST', QUOTAS, {
    apiVersion: TENANCY_VERSION,
    kind: 'OwnerQuota',
    metadata: { name: 'default' },
    spec: { maxTTL: '1h' },
  });

/** Sends the file, and returns the restore's status after a run of the controller. */
async function finish({ body: { id } }: Answer, body: string): Promise<object> {
  const init = { method: 'PUT', body, headers: { authorization: `Bearer ${m.deployment.operatorToken}` } };
  expect((await m.deployment.fetch(new Request(`https://test${PATH}/restore?id=${id}&part=0`, init))).status).toBe(200);
  await m.settle();
  return (await m.call('GET', `${PATH}/restore?id=${id}`)).body;
}

describe('without control loops', () => {
  beforeEach(async () => {
    m = await withOwners();
    m.steps = { restore: steps.restore!, ttl: steps.ttl! };
  });

  test.each([
    ['an owner', 'ann'],
    ['the operator', undefined],
  ])('%s cannot delete their own cluster until it is switched off', async (_, user) => {
    await m.create('a', PROTECTED, user);
    for (const query of ['', '?dryRun=All', '?propagationPolicy=Orphan&gracePeriodSeconds=0'])
      expect(await m.call('DELETE', PATH + query, undefined, user)).toMatchObject(rejected(403, REMEDY));
    await m.update('a', { deletionProtection: false }, user);
    await m.change('DELETE', PATH, undefined, user);
    expect(await exists()).toBe(false);
  });

  test("another user's deletion needs the verb escalate, which does not open one's own cluster or the operator's", async () => {
    await Promise.all([
      m.create('a', PROTECTED, 'ann'),
      m.create('own', PROTECTED, 'bob'),
      m.create('main', PROTECTED),
    ]);
    const remove = async (name: string): Promise<number> =>
      (await m.call('DELETE', `${CLUSTERS}/${name}`, undefined, 'bob')).status;
    await m.grant('bob', 'delete');
    expect(await remove('a')).toBe(403);
    await m.grant('bob', 'escalate');
    expect([await remove('a'), await remove('own'), await remove('main')]).toEqual([200, 403, 403]);
    await m.settle();
    expect(await exists()).toBe(false);
  });

  test('it holds against the deletion of a collection, and a refused deletion retains no restriction', async () => {
    await m.create('a', PROTECTED, 'ann');
    await m.update('a', { limits: { watches: 3 } });
    await m.grant('ann', 'deletecollection');
    const response = await m.call('DELETE', `${CLUSTERS}?fieldSelector=metadata.name=a`, undefined, 'ann');
    expect(response).toMatchObject(rejected(403, REMEDY));
    expect((await m.call('GET', QUOTAS)).body.items).toEqual([]);
  });

  test('it excludes a TTL, whichever comes first', async () => {
    const both = manifest('a', { ...PROTECTED, ttl: '1h' });
    expect(await m.call('POST', CLUSTERS, both)).toMatchObject(rejected(422, 'cannot have both'));
    await m.create('a', { ttl: '1h' });
    expect(await patch(PROTECTED)).toMatchObject(rejected(422, 'gunwale cluster update a --no-ttl'));
    await m.update('a', { ...PROTECTED, ttl: null });
    expect(await patch({ ttl: '1s' })).toMatchObject(rejected(422, REMEDY));
    await m.update('a', { deletionProtection: false, ttl: '1h' });
    await m.settle(2 * HOUR);
    expect(await exists()).toBe(false);
  });

  test('an owner with a maxTTL cannot have it', async () => {
    await limitTTL();
    expect(await m.call('POST', CLUSTERS, manifest('a', PROTECTED), 'ann')).toMatchObject(rejected(403, 'maxTTL'));
    await m.create('a', { ttl: '1h' }, 'ann');
    expect((await patch(PROTECTED, 'ann')).status).toBe(422);
    expect(await patch({ ...PROTECTED, ttl: null }, 'ann')).toMatchObject(rejected(403, 'maxTTL'));
    const gift = manifest('b', PROTECTED, { annotations: { [OWNER_ANNOTATION]: 'ann' } });
    expect(await m.call('POST', CLUSTERS, gift)).toMatchObject(rejected(403, 'maxTTL'));
  });

  describe('stored with a TTL by an earlier release', () => {
    beforeEach(async () => {
      await m.create('a', { ttl: '1h', settings: adminToken('t') }, 'ann');
      await use();
      await storeUnchecked(m, 'a', ({ spec }) => Object.assign(spec, { deletionProtection: true }));
    });

    test('it keeps the cluster, and the status says so', async () => {
      await m.settle(2 * HOUR);
      await m.update('a', { limits: { watches: 3 } }, 'ann');
      expect([await hasData(), (await m.get('a')).status.expiresAt]).toEqual([true, undefined]);
      expect(await m.condition('a', 'TTLBlocked')).toMatchObject({ status: 'True' });
      await m.update('a', { ttl: null }, 'ann');
      expect(await m.condition('a', 'TTLBlocked')).toMatchObject({ status: 'False' });
    });

    test("it keeps only the data beyond a quota's maxTTL", async () => {
      await limitTTL();
      expect(await hasData()).toBe(true);
      await m.settle(2 * HOUR);
      expect((await m.call('GET', CONFIG_MAPS, undefined, 't')).status).toBe(503);
      expect((await m.get('a')).metadata.annotations).toHaveProperty([SUSPENDED_BY_ANNOTATION]);
      expect((await patch({ suspended: false }, 'ann')).status).toBe(403);
      await m.update('a', { deletionProtection: false });
      expect(await exists()).toBe(false);
    });
  });

  test('a replacement without the field keeps it, and a patch removes it', async () => {
    await m.create('a', PROTECTED, 'ann');
    const { resourceVersion } = (await m.get('a')).metadata;
    const { body, headers } = await m.call('PUT', PATH, manifest('a', undefined, { resourceVersion }), 'ann');
    expect(body.spec.deletionProtection).toBe(true);
    expect(headers.get('warning')).toContain('keeps spec.deletionProtection');
    expect((await patch({ deletionProtection: null }, 'ann')).body.spec).not.toHaveProperty('deletionProtection');
  });

  test('it cannot be switched on to stop a deletion', async () => {
    await m.create('a');
    await m.call('DELETE', PATH);
    expect(await patch({ deletionProtection: true })).toMatchObject(rejected(422, 'is being deleted'));
  });

  test('a clone does not inherit it', async () => {
    await m.create('a', PROTECTED);
    await m.create('b', { from: 'a' });
    await m.change('DELETE', `${CLUSTERS}/b`);
    expect(await exists('b')).toBe(false);
  });

  test('an owner can switch it off on a clone that they may no longer copy', async () => {
    vi.spyOn(console, 'error').mockReturnValue();
    await m.create('b', {}, 'ann');
    await m.call('POST', CLUSTERS, manifest('a', { ...PROTECTED, from: 'b' }), 'ann');
    await m.change('PATCH', `${CLUSTERS}/b`, { metadata: { annotations: { [OWNER_ANNOTATION]: 'bob' } } });
    await m.update('a', { deletionProtection: false }, 'ann');
    await m.change('DELETE', PATH, undefined, 'ann');
    expect(await exists()).toBe(false);
  });

  test("it refuses a restore, also the operator's and one that began earlier", async () => {
    await m.create('a', { settings: adminToken('t') }, 'ann');
    const [file, earlier] = [await download('a'), await begin()];
    await use();
    await m.update('a', PROTECTED, 'ann');
    for (const query of ['', '?clone=true']) expect(await begin(query)).toMatchObject(rejected(403, REMEDY));
    expect(await finish(earlier, file)).toMatchObject({ phase: 'Aborted', message: expect.stringContaining(REMEDY) });
    expect(await hasData()).toBe(true);
    await m.update('a', { deletionProtection: false }, 'ann');
    expect(await finish(await begin(), file)).toMatchObject({ phase: 'Done' });
    expect(await hasData()).toBe(false);
  });

  test('it refuses every restore of "default"', async () => {
    await m.deployment.create('default');
    await m.update('default', { deletionProtection: true });
    expect(await begin('?clone=true', 'default')).toMatchObject(rejected(403, 'deletion protection'));
  });

  test('a new cluster accepts its first snapshot, and no second', async () => {
    await m.create('a', PROTECTED);
    expect((await begin()).status).toBe(403);
    expect(await finish(await begin('?clone=true'), await download('a'))).toMatchObject({ phase: 'Done' });
    expect((await begin('?clone=true')).status).toBe(403);
  });

  test('a new cluster that is used during the upload does not accept it', async () => {
    await m.create('a', PROTECTED);
    const [file, upload] = [await download('a'), await begin('?clone=true')];
    await use();
    expect(await finish(upload, file)).toMatchObject({ phase: 'Aborted' });
    expect(await hasData()).toBe(true);
  });
});

describe('with control loops', () => {
  let host: Host;
  beforeEach(async () => {
    host = await Host.start();
    m = host.management;
  });

  test.each([
    {},
    { settings: { simulatedNodes: 3, ingress: 'private' }, shards: ['events', 'leases'] },
    { version: '1.37', settings: { simulatedNodes: 1 } },
    { settings: { gatewayApi: true, ingress: 'private' } },
  ])("a cluster with %j counts as new after its controllers' work", async (spec) => {
    const loops = await host.create('a', { deletionProtection: true, ...spec });
    expect(await loops.count('/api/v1/nodes')).toBe(spec.settings?.simulatedNodes ?? 0);
    expect((await begin('?clone=true')).body).toMatchObject({ phase: 'Uploading' });
  });

  test.each(['deletionProtection', 'suspended'])(
    "the garbage collector deletes an owner's cluster only after the operator ends spec.%s",
    async (field) => {
      vi.spyOn(console, 'error').mockReturnValue();
      const roles = '/clusters/system/apis/rbac.authorization.k8s.io/v1/clusterroles';
      const { name, uid } = (await m.call('POST', roles, { metadata: { name: 'parent' } })).body.metadata;
      const ownerReferences = [{ apiVersion: 'rbac.authorization.k8s.io/v1', kind: 'ClusterRole', name, uid }];
      await m.call(
        'POST',
        CLUSTERS,
        manifest('a', { [field]: true }, { ownerReferences, annotations: { [OWNER_ANNOTATION]: 'ann' } }),
      );
      await host.system.run(60_000);
      await m.call('DELETE', `${roles}/parent`);
      await host.system.run(60_000);
      expect((await m.get('a')).metadata.deletionTimestamp).toBeUndefined();
      await host.update('a', { [field]: false });
      await host.system.run(HOUR);
      expect(await exists()).toBe(false);
    },
  );
});
