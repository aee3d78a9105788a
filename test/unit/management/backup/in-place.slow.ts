import { describe, expect, it, vi } from 'vitest';
import { LOST_REPLICAS_ANNOTATION } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { withNewKey } from '../../../../src/apiserver/tenants/encryption/settings.ts';
import { generateRootKey } from '../../../../src/apiserver/tenants/root-key.ts';
import type { BackupFile } from '../../../../src/cli/backup/file.ts';
import { rootKeysByFingerprint } from '../../../../src/cli/backup/keys.ts';
import { type Outcome, restoreCluster, restoreSection } from '../../../../src/cli/backup/restore.ts';
import { verifySection } from '../../../../src/cli/backup/verify.ts';
import { serviceUnavailable } from '../../../../src/machinery/status/status.ts';
import { UnavailableError } from '../../../../src/protocol/storage/keyspace.ts';
import { CLUSTERS } from '../lifecycle/support.ts';
import { CORE, Site } from './support.ts';

const MAPS = `${CORE}/configmaps`;

async function restore(site: Site, backup: BackupFile, name: string): Promise<Outcome> {
  const outcome = await restoreCluster(site.operator, backup, name, await rootKeysByFingerprint([site.rootKey]));
  await site.settle();
  return outcome;
}

it.each(['events', 'leases'])('names the remedy for a cluster that has lost only its %s shard', async (shard) => {
  const site = await Site.deploy();
  await site.create('dev', { shards: [shard] });
  const backup = await site.save();
  site.deployment.storage.intercept = (uid) => {
    if (uid.endsWith(`/${shard}`)) throw new UnavailableError('its database is corrupt');
  };
  await expect(restore(site, backup, 'dev')).rejects.toThrow(/it has data, .* use "gunwale snapshot restore"/);
});

describe('a cluster without data whose shard is corrupt', () => {
  async function corrupt(shard: string): Promise<{ site: Site; backup: BackupFile; token: string }> {
    const site = await Site.deploy();
    const token = await site.create('dev', { shards: [shard] });
    const backup = await site.save();
    await site.must('DELETE', `/clusters/dev${MAPS}/own-dev`, undefined, token);
    site.deployment.storage.intercept = (uid) => {
      if (uid.endsWith(`/${shard}`)) throw new UnavailableError('its database is corrupt');
    };
    const { sideGroups } = site.deployment;
    const { look } = sideGroups;
    sideGroups.look = async (ref) => (ref.shard === shard ? { state: 'unused', unreachable: [1, 2, 3] } : look(ref));
    return { site, backup, token };
  }

  it('is restored without its events shard', async () => {
    using _errors = vi.spyOn(console, 'error').mockReturnValue();
    const { site, backup, token } = await corrupt('events');
    await restore(site, backup, 'dev');
    expect(await site.status(`/clusters/dev${MAPS}/own-dev`, token)).toBe(200);
    expect(await site.status(`/clusters/dev${CORE}/events`, token)).toBe(200);
  });

  it('keeps serving until its leases shard is abandoned, and is then restored', async () => {
    using _errors = vi.spyOn(console, 'error').mockReturnValue();
    const { site, backup, token } = await corrupt('leases');
    await expect(restore(site, backup, 'dev')).rejects.toThrow(/gunwale replicas abandon ID .*--shard leases/);
    expect(await site.status(`/clusters/dev${MAPS}`, token)).toBe(200);
    const annotations = { [LOST_REPLICAS_ANNOTATION]: 'leases/1,leases/2,leases/3' };
    await site.must('PATCH', `${CLUSTERS}/dev`, { metadata: { annotations } });
    await restore(site, backup, 'dev');
    expect(await site.status(`/clusters/dev${MAPS}/own-dev`, token)).toBe(200);
    expect(await site.status('/clusters/dev/apis/coordination.k8s.io/v1/leases', token)).toBe(200);
  });
});

describe('a cluster whose replicas are all lost', () => {
  it('is restored in place, and a running isolate forgets what came after the backup', async () => {
    const site = await Site.deploy();
    const token = await site.create('dev');
    const backup = await site.save();
    const later = await site.issue('dev');
    expect(await site.status(`/clusters/dev${MAPS}`, later.token)).toBe(200);
    await site.lose('dev');
    const { status, headers } = await site.fetch('GET', '/clusters/dev/api', undefined, token);
    expect([status, headers.get('warning')]).toEqual([
      500,
      expect.stringContaining('storage of this cluster is missing'),
    ]);
    expect(await site.status(`/clusters/dev${MAPS}`, token)).toBe(500);
    expect([...(await restore(site, backup, 'dev'))]).toEqual([['dev', 'Restored']]);
    expect(await site.status(`/clusters/dev${MAPS}/own-dev`, token)).toBe(200);
    expect(await site.status(`/clusters/dev${MAPS}`, later.token)).toBe(401);
  });

  it('is restored by a repeated command that had only founded its group', async () => {
    const site = await Site.deploy();
    const token = await site.create('dev');
    const backup = await site.save();
    await site.lose('dev');
    await site.deployment.foundAgain((await site.deployment.find('dev'))!.ref);
    await restore(site, backup, 'dev');
    expect(await site.status(`/clusters/dev${MAPS}/own-dev`, token)).toBe(200);
  });

  it.each([
    ['abandoned', 'events/1,events/2,events/3', ['events-2']],
    ['not abandoned yet', '', []],
  ])('is restored although its first events shard is corrupt and %s', async (_, lost, shards) => {
    using _errors = vi.spyOn(console, 'error').mockReturnValue();
    const site = await Site.deploy();
    const token = await site.create('dev', { shards: ['events'] });
    const backup = await site.save();
    const { sideGroups } = site.deployment;
    const { look } = sideGroups;
    sideGroups.look = async (ref) => (ref.shard === 'events' ? { state: 'unused', unreachable: [1, 2, 3] } : look(ref));
    await site.must('PATCH', `${CLUSTERS}/dev`, { metadata: { annotations: { [LOST_REPLICAS_ANNOTATION]: lost } } });
    await site.lose('dev');
    await restore(site, backup, 'dev');
    expect(await site.status(`/clusters/dev${MAPS}/own-dev`, token)).toBe(200);
    const { metadata } = await site.must('GET', `${CLUSTERS}/dev`);
    const stored = await (await site.deployment.find('dev'))!.settings();
    expect([stored?.shards?.map(({ name }) => name), metadata.annotations[LOST_REPLICAS_ANNOTATION] ?? '']).toEqual([
      shards,
      lost,
    ]);
  });

  it('gets a data key whose id it has had before', async () => {
    const site = await Site.deploy();
    const token = await site.create('dev');
    const backup = await site.save();
    const writeWithNewKey = async (name: string): Promise<void> => {
      const tenant = (await site.deployment.find('dev'))!;
      await tenant.updateSettings((stored) => ({ ...stored, encryption: withNewKey(stored.encryption, 2) }));
      await site.must('POST', `/clusters/dev${CORE}/secrets`, { metadata: { name } }, token);
    };
    await writeWithNewKey('before');
    const running = site.deployment;
    site.restart();
    await site.lose('dev');
    await restore(site, backup, 'dev');
    await writeWithNewKey('after');
    site.deployment = running;
    expect(await site.status(`/clusters/dev${CORE}/secrets/after`, token)).toBe(200);
  });

  it('follows its present spec, also under a later root key', async () => {
    const site = await Site.deploy();
    const token = await site.create('dev');
    const backup = await site.save();
    await site.update('dev', { suspended: true, limits: { watches: 7 } });
    await site.lose('dev');
    site.env.GUNWALE_ROOT_KEY = `${generateRootKey()},${site.rootKey}`;
    site.restart();
    await restore(site, backup, 'dev');
    site.env.GUNWALE_ROOT_KEY = site.rootKey.split(',')[0]!;
    const settings = await (await site.deployment.find('dev'))!.settings();
    expect(settings).toMatchObject({ state: 'suspended', limits: { watches: 7 } });
    expect(await site.status(`/clusters/dev${MAPS}`, token)).toBe(503);
  });

  it.each([[['system', 'default']], [['default', 'system']]])('may be built in: %j', async (order) => {
    const site = await Site.deploy();
    await site.must('POST', MAPS, { metadata: { name: 'mine' } });
    const token = await site.create('dev');
    const backup = await site.save();
    await site.must('POST', `/clusters/dev${MAPS}`, { metadata: { name: 'later' } }, token);
    for (const name of order) await site.lose(name);
    site.restart();
    for (const name of order) await restore(site, backup, name);
    expect(await site.status(`${MAPS}/mine`, site.adminToken)).toBe(200);
    expect(await site.status(`/clusters/dev${MAPS}/later`, token)).toBe(200);
    expect((await site.must('GET', CLUSTERS)).items).toHaveLength(3);
  });

  it('gets new keys from a plain snapshot', async () => {
    const site = await Site.deploy();
    const token = await site.create('dev', { limits: { watches: 7 } });
    const file = await (await site.fetch('GET', `${CLUSTERS}/dev/snapshot`)).bytes();
    await site.lose('dev');
    const section = await verifySection('dev', () => [file]);
    await restoreSection(site.operator, section, section.checksum);
    await site.settle();
    expect(await site.status(`/clusters/dev${MAPS}`, token)).toBe(401);
    expect(await site.status(`/clusters/dev${MAPS}/own-dev`, (await site.issue('dev')).token)).toBe(200);
    expect((await (await site.deployment.find('dev'))!.settings())?.limits?.watches).toBe(7);
    await expect(restoreSection(site.operator, { ...section, name: 'system' }, 'id')).rejects.toThrow('takes a backup');
  });
});

it('refuses a cluster that serves, although its rebuild was not recorded as done', async () => {
  const site = await Site.deploy();
  const token = await site.create('dev');
  const [first, second] = [await site.save(), await site.save()];
  await site.lose('dev');
  site.storage.intercept = (uid, method) => {
    if (uid === 'system' && method === 'propose' && site.lastPath.includes('/finish'))
      throw serviceUnavailable('crash');
  };
  await expect(restore(site, first, 'dev')).rejects.toThrow('crash');
  site.storage.intercept = undefined;
  expect(await site.status(`/clusters/dev${MAPS}/own-dev`, token)).toBe(200);
  await expect(restore(site, second, 'dev')).rejects.toThrow('has data');
});

it('refuses a cluster that has its data, or was created again', async () => {
  const site = await Site.deploy();
  await site.create('dev');
  const backup = await site.save();
  const revisions = await site.revisions();
  await expect(restore(site, backup, 'dev')).rejects.toThrow(/has data.*gunwale snapshot restore/);
  await expect(restore(site, backup, 'other')).rejects.toThrow('does not hold cluster other');
  expect(await site.revisions()).toEqual(revisions);
  await site.must('DELETE', `${CLUSTERS}/dev`);
  await site.settle();
  await site.create('dev');
  await site.lose('dev');
  await expect(restore(site, backup, 'dev')).rejects.toThrow('another cluster of this name');
});
