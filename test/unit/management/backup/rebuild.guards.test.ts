import { afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  type ClusterObject,
  ORIGINAL_UID_ANNOTATION,
  OWNER_ANNOTATION,
  TENANCY_VERSION,
} from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { QUOTAS_PATH } from '../../../../src/apiserver/tenants/owner-quota.ts';
import { generateRootKey } from '../../../../src/apiserver/tenants/root-key.ts';
import { beginRebuild, checkRebuild } from '../../../../src/management/backup/begin.ts';
import { type RebuildRequest, type SectionHead, seal } from '../../../../src/management/backup/protocol.ts';
import { finishRebuild, writePart } from '../../../../src/management/backup/rebuild.ts';
import { recreateCluster } from '../../../../src/management/backup/recreate.ts';
import { recreatedObject } from '../../../../src/management/backup/recreated-object.ts';
import { openSection } from '../../../../src/management/backup/save.ts';
import { clusterKey } from '../../../../src/management/lifecycle/objects.ts';
import { lineOf } from '../../../../src/management/snapshots/entries.ts';
import { joinLines, jsonLine } from '../../../../src/management/snapshots/format.ts';
import { StorageLostError, UnavailableError } from '../../../../src/protocol/storage/keyspace.ts';
import { OPERATION_KEY } from '../../../../src/protocol/storage/operation-record.ts';
import { isolateMemory } from '../../../../src/util/memory-budget.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import { beginOtherOperation, entry } from '../bare-cluster.ts';
import { CLUSTERS, manifest, reconcileCluster } from '../lifecycle/support.ts';
import { CORE, Site } from './support.ts';

const ID = 'backup';
const ANN = { annotations: { [OWNER_ANNOTATION]: 'ann' } };

let site: Site;

afterEach(() => {
  site.storage.intercept = undefined;
  vi.restoreAllMocks();
});

async function sectionStart(name: string): Promise<string> {
  const chunks = await openSection(site.deployment, (await site.deployment.find(name))!);
  const { value } = await chunks.next();
  await chunks.return();
  return String(value).split('\n')[0]!;
}

const headOf = async (name: string): Promise<SectionHead> => JSON.parse(await sectionStart(name));

/** Returns what a backup has of the new cluster. */
async function create(name: string, spec = {}, metadata = {}): Promise<{ head: SectionHead; object: ClusterObject }> {
  const object = await site.must('POST', CLUSTERS, manifest(name, spec, metadata));
  await site.settle();
  return { head: await headOf(name), object };
}

const request = (fields: Partial<RebuildRequest>): RebuildRequest => ({ id: ID, whole: false, revision: 1, ...fields });
const begin = (name: string, fields: Partial<RebuildRequest>) =>
  beginRebuild(site.deployment, name, request(fields), 'https://test');
const write = (name: string, from: number, line: Buffer, id = ID) =>
  writePart(site.deployment, name, { id, from }, joinLines([line]));
const finish = (name: string, lines = 0, id = ID) => finishRebuild(site.deployment, name, { id, lines });
const configMap = (name: string): Buffer => lineOf(entry(`v1/configmaps/${name}`));
const configMaps = async (name: string): Promise<string[]> =>
  Object.keys(await site.records(name, '/registry/configmaps/default/')).map((key) => key.split('/').at(-1)!);
const settingsOf = async (name: string) => (await (await site.deployment.find(name))!.settings())!;

async function expectRefusal(work: () => Promise<unknown>, code: number, cause: string): Promise<void> {
  const revisions = await site.revisions();
  await expect(work()).rejects.toMatchObject({ status: { code, message: expect.stringContaining(cause) } });
  expect(await site.revisions()).toEqual(revisions);
}

async function remove(name: string): Promise<void> {
  await site.must('DELETE', `${CLUSTERS}/${name}`);
  await site.settle();
}

describe('one cluster', () => {
  let head: SectionHead;

  beforeAll(async () => {
    site = await Site.deploy();
    await site.create('dev');
    head = await headOf('dev');
  });

  it('has its keys sealed in its section', async () => {
    const { adminToken } = await settingsOf('dev');
    const parts = (await headOf('dev')).sealed.split('.').map((part) => Buffer.from(part, 'base64url').toString());
    expect([await sectionStart('dev'), ...parts].join()).not.toContain(adminToken);
  });

  it('is not replaced if it has data, or by a part of another backup', async () => {
    const foreign = { ...head, sealed: await seal({ settings: undefined }, generateRootKey(), head.ref.uid) };
    const otherUid = { ...head.ref, uid: 'other' as never };
    const namesake = { ref: otherUid, sealed: await seal({ settings: undefined }, site.rootKey, 'other') };
    await expectRefusal(() => begin('dev', { head }), 409, 'it has data, such as /registry/configmaps/default/own-dev');
    await expectRefusal(() => begin('dev', { head: foreign }), 400, 'another root key');
    await expectRefusal(() => recreateCluster(site.deployment, 'dev', { head: foreign }), 400, 'another root key');
    await expectRefusal(() => begin('dev', { head: namesake }), 409, 'another cluster of this name');
    await expectRefusal(() => begin('default', { head }), 400, 'belongs to cluster dev');
    await expectRefusal(() => begin('system', {}), 400, 'this takes a backup');
    await expectRefusal(() => begin('dev', { head, whole: true }), 409, 'its rebuild has not begun');
    expect(await checkRebuild(site.deployment, 'dev', request({ head, whole: true }))).toMatchObject({ phase: 'Kept' });
  });

  it('is not founded again while a replica may have its data', async () => {
    const check = (survivors: number[]): Promise<unknown> => {
      site.storage.intercept = (uid) => {
        if (uid === head.ref.uid)
          throw new StorageLostError({ shard: 'main', missing: [1], survivors, unreachable: [] });
      };
      return checkRebuild(site.deployment, 'dev', request({ head }));
    };
    await expect(check([3])).rejects.toThrow(StorageLostError);
    expect(await check([])).toMatchObject({ phase: 'Writing' });
  });

  it('is not stopped under deletion protection, in another operation, or beside a shard that is down', async () => {
    vi.spyOn(console, 'error').mockReturnValue();
    const { head } = await create('empty', { deletionProtection: true, shards: ['leases'] });
    await expectRefusal(() => begin('empty', { head }), 409, 'deletion protection');
    await site.update('empty', { deletionProtection: false });
    site.storage.intercept = (uid) => {
      if (uid.endsWith('/leases')) throw new UnavailableError('no quorum');
    };
    await expectRefusal(() => begin('empty', { head }), 409, 'shard leases does not respond');
    site.storage.intercept = undefined;
    await beginOtherOperation({ tenant: (await site.deployment.find('empty'))! });
    await expectRefusal(() => begin('empty', { head }), 409, 'rotation of the data key is in progress');
  });

  it('serves only when it has each line of one backup, and no later credential', async () => {
    const { head } = await create('parts');
    const { token } = await site.issue('parts');
    const status = (): Promise<number> => site.status(`/clusters/parts${CORE}/configmaps`, token);
    await begin('parts', { head, id: 'abandoned' });
    await write('parts', 0, configMap('abandoned'), 'abandoned');
    await begin('parts', { head });
    expect(await status()).toBe(503);
    await expectRefusal(() => write('parts', 0, configMap('late'), 'abandoned'), 409, 'another has replaced it');
    await expect(write('parts', 1, configMap('early'))).rejects.toThrow('expected line 0');
    const settings = jsonLine({ key: '/gunwale/settings/cluster', value: '', fields: {} });
    await expect(write('parts', 0, settings)).rejects.toThrow('does not know the record');
    for (const name of ['a', 'repeated']) await write('parts', 0, configMap(name));
    vi.spyOn(isolateMemory, 'reserve').mockRejectedValueOnce(new Error('no memory'));
    await expect(write('parts', 1, configMap('unbudgeted'))).rejects.toThrow('no memory');
    await expect(finish('parts', 2)).rejects.toThrow('1 of 2 lines');
    await finish('parts', 1);
    const revisions = await site.revisions();
    await write('parts', 1, configMap('after'));
    expect(await begin('parts', { head })).toMatchObject({ phase: 'Done' });
    expect([await site.revisions(), await configMaps('parts'), await status()]).toEqual([revisions, ['a'], 401]);
  });

  it('is not written into the tombstones of a deletion', async () => {
    site.storage.purged.add(head.ref.uid);
    onTestFinished(() => void site.storage.purged.delete(head.ref.uid));
    const check = (whole: boolean): Promise<unknown> => checkRebuild(site.deployment, 'dev', request({ head, whole }));
    await expectRefusal(() => check(false), 409, 'a deletion has erased its storage');
    expect(await check(true)).toMatchObject({ phase: 'Kept', deleted: true });
  });

  it('is not cleared by a command that stalled after its checks', async () => {
    const { head } = await create('stalled');
    site.storage.intercept = async (_, method, [keys]) => {
      if (method !== 'get' || !(keys as string[]).includes(OPERATION_KEY)) return;
      site.storage.intercept = undefined;
      await begin('stalled', { head });
      await write('stalled', 0, configMap('a'));
      await finish('stalled', 1);
    };
    await expect(begin('stalled', { head, id: 'late' })).rejects.toThrow('it has data');
    expect(await configMaps('stalled')).toEqual(['a']);
  });

  it('is not written by a command that stalled until it served', async () => {
    const { head } = await create('served');
    await begin('served', { head });
    site.storage.intercept = async (_, method, [keys]) => {
      if (method !== 'get' || !(keys as string[]).includes(OPERATION_KEY)) return;
      site.storage.intercept = undefined;
      await finish('served');
    };
    expect(await write('served', 0, configMap('late'))).toMatchObject({ phase: 'Done' });
    expect(await configMaps('served')).toEqual([]);
  });

  it("keeps its suspension, and gets a snapshot's protections", async () => {
    await create('copy', { settings: { authentication: { anonymous: { enabled: true } } } });
    await site.update('copy', { suspended: true });
    await site.lose('copy');
    await expectRefusal(() => begin('copy', { protections: ['noAnonymous'] }), 409, 'of a protected copy');
    await begin('copy', { protections: ['offline'] });
    await finish('copy');
    expect(await settingsOf('copy')).toMatchObject({ state: 'suspended', protections: ['offline'] });
  });

  it('returns after its deletion only into its own successor, which is not provisioned', async () => {
    const saved = await create('gone', {}, ANN);
    const { head, object } = saved;
    const recreate = (fields = {}) => recreateCluster(site.deployment, 'gone', { ...saved, ...fields });
    const withMetadata = (metadata: object) => ({
      object: { ...object, metadata: { ...object.metadata, ...metadata } },
    });
    await site.must('DELETE', `${CLUSTERS}/gone`);
    await expectRefusal(recreate, 409, 'still being deleted');
    await expectRefusal(() => begin('gone', { head }), 409, 'still being deleted');
    await site.settle();

    await expectRefusal(() => recreate(withMetadata({ uid: 'other' })), 400, 'does not belong');
    const claiming = await seal({ settings: { originalUid: 'victim' } as never }, site.rootKey, head.ref.uid);
    await expectRefusal(() => recreate({ head: { ...head, sealed: claiming } }), 400, 'does not belong');
    await recreate({ dryRun: true });
    const forged = { annotations: { ...ANN.annotations, [ORIGINAL_UID_ANNOTATION]: head.ref.uid } };
    const namesake = await create('gone', {}, forged);
    await site.must('PATCH', `${CLUSTERS}/gone`, { metadata: forged });
    await expectRefusal(recreate, 409, 'another cluster of this name');
    await expectRefusal(() => begin('gone', { head, successor: namesake.head.ref.uid }), 409, 'another cluster');
    await remove('gone');

    const { uid } = await recreate();
    await site.must('PATCH', `${CLUSTERS}/gone`, { metadata: { annotations: { [ORIGINAL_UID_ANNOTATION]: null } } });
    await site.settle();
    expect(await site.deployment.find('gone')).toBeUndefined();
    const ofBob = withMetadata({ annotations: { [OWNER_ANNOTATION]: 'bob' } });
    await expectRefusal(() => recreate(ofBob), 409, 'another cluster of this name');
    await expectRefusal(() => begin('gone', { head, successor: 'earlier' }), 409, 'another cluster of this name');
    await begin('gone', { head, successor: uid });
    await reconcileCluster(site.deployment, 'gone');
    expect((await site.must('GET', `${CLUSTERS}/gone`)).status.conditions).toContainEqual(
      expect.objectContaining({ type: 'Ready', reason: 'Restoring' }),
    );
  });

  it("returns with the operator's later restrictions, and without what is no longer authorized", async () => {
    const owned = { annotations: { [OWNER_ANNOTATION]: 'carl' } };
    const saved = await site.must('POST', `${CLUSTERS}?dryRun=All`, manifest('limited', { ttl: '1m' }, owned));
    saved.metadata.creationTimestamp = '2020-01-01T00:00:00Z';
    saved.metadata.ownerReferences = [{ apiVersion: 'v1', kind: 'Namespace', name: 'gone', uid: 'gone' }];
    saved.spec.kubeconfigSecret = { namespace: 'kube-system' };
    const spec = { owner: 'carl', clusters: 0, maxTTL: '10m', limits: { watches: 3 }, retainedFrom: ['limited'] };
    const quota = { apiVersion: TENANCY_VERSION, kind: 'OwnerQuota', metadata: { name: 'carl' }, spec };
    await site.must('POST', `/clusters/system${QUOTAS_PATH}`, quota);
    const { object } = await recreatedObject(site.deployment, saved, 'uid');
    expect(object.spec).toMatchObject({ ttl: '600s', suspended: true, limits: { watches: 3 } });
    expect([object.spec.kubeconfigSecret, object.metadata.ownerReferences]).toEqual([undefined, undefined]);
  });
});

describe('a whole deployment', () => {
  async function deploy(): Promise<Partial<RebuildRequest>> {
    site = await Site.deploy();
    await site.must('GET', CLUSTERS);
    await site.settle();
    return { head: await headOf('system'), whole: true };
  }

  it('must be empty and unprotected', async () => {
    const whole = await deploy();
    await site.update('default', { deletionProtection: true });
    await expectRefusal(() => begin('system', whole), 409, 'deletion protection');
    for (const name of ['default', 'system']) {
      await site.must('POST', `/clusters/${name}${CORE}/configmaps`, { metadata: { name } });
      await expectRefusal(() => begin('system', whole), 409, `such as /registry/configmaps/default/${name}`);
    }
  });

  it('comes from one backup, keeps newer directory entries, and provisions no cluster again', async () => {
    const whole = await deploy();
    await site.must('POST', CLUSTERS, manifest('new'));
    const [unserved] = (await site.deployment.system.keyspace().get([clusterKey('new')], { type: 'any' })).records;
    await site.lose('system');
    site.restart();
    await begin('system', whole);
    await expectRefusal(() => begin('system', { ...whole, id: 'other' }), 409, 'another backup is unfinished');
    const key = '/gunwale/directory/names/dev';
    const lines = [
      ...['newer', 'older'].map((text) => jsonLine({ key, value: btoa(text), fields: {} })),
      lineOf(unserved!),
    ];
    for (const [index, line] of lines.entries()) await write('system', index, line);
    expect(await site.records('system', key)).toEqual({ [key]: 'newer' });
    expect(await site.records('system', '/registry/')).toEqual({});
  });
});

it('a local default keeps its objects if only a side shard is lost', async () => {
  const shards = [{ name: 'volatile', resources: ['events', 'leases'], replicas: [1, 2, 3] }];
  const tenant = { uid: 'local', name: 'default', replicas: [1, 2, 3], shards };
  site = Site.of(await memoryDeployment({ GUNWALE_CONFIG: JSON.stringify({ tenant }) }));
  await site.deployment.create('default');
  const head = await headOf('default');
  expect(site.storage.shards.delete('local/volatile')).toBe(true);
  await expectRefusal(() => begin('default', { head }), 409, 'only its events and leases are lost');
});
