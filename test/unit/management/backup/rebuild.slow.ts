import { beforeAll, describe, expect, it } from 'vitest';
import { phaseOf } from '../../../../src/apiserver/tenants/conditions.ts';
import type { StoredSettings } from '../../../../src/apiserver/tenants/settings.ts';
import type { BackupFile } from '../../../../src/cli/backup/file.ts';
import { restoreDeployment } from '../../../../src/cli/backup/restore.ts';
import { snapshotIn } from '../../../../src/cli/backup/section.ts';
import { type VerifiedSection, verifyBackup } from '../../../../src/cli/backup/verify.ts';
import { serviceUnavailable } from '../../../../src/machinery/status/status.ts';
import { CLUSTERS, manifest } from '../lifecycle/support.ts';
import { CORE, Site } from './support.ts';

const NAMES = ['system', 'default', 'dev', 'copy', 'paused'];
/** They follow the settings. In the source, no control loop has updated them. */
const SERVER_OBJECTS = ['/kube-root-ca.crt', '/default/kubernetes'];
const MAPS = `${CORE}/configmaps`;

let source: Site;
let backup: BackupFile;
let sections: VerifiedSection[];
let lastRevisions: Record<string, number>;
const tokens = {
  dev: '',
  copy: '',
  paused: '',
  revoked: '',
  account: '',
  node: '',
  bootstrap: 'abcdef.0123456789abcdef',
};
const saved: Record<string, { objects: object; credentials: object; settings: StoredSettings }> = {};

async function stateOf(site: Site, name: string): Promise<(typeof saved)[string]> {
  const objects = Object.entries(await site.records(name, '/registry/')).map(([key, text]) => {
    const { status: _, ...object } = JSON.parse(text);
    delete object.metadata?.managedFields;
    if (SERVER_OBJECTS.some((end) => key.endsWith(end))) return [key, object.metadata.uid];
    return [key, object.kind === 'Cluster' ? object : text];
  });
  const credentials = {
    ...(await site.records(name, '/gunwale/settings/credentials/')),
    ...(await site.records(name, '/gunwale/settings/agents/')),
  };
  const settings = (await (await site.deployment.find(name))!.settings())!;
  return { objects: Object.fromEntries(objects), credentials, settings };
}

beforeAll(async () => {
  source = await Site.deploy();
  await source.must('POST', MAPS, { metadata: { name: 'own-default' } });
  tokens.dev = await source.create('dev');
  tokens.copy = await source.create('copy', { from: 'dev', shards: ['events', 'leases'] });
  tokens.paused = await source.create('paused');
  await source.update('paused', { suspended: true });
  const dev = (path: string, body: object) => source.must('POST', `/clusters/dev${path}`, body, tokens.dev);
  // More than one part.
  for (const name of ['a', 'b', 'c'])
    await dev(`${CORE}/secrets`, { metadata: { name }, stringData: { text: name.repeat(400_000) } });
  await dev('/api/v1/namespaces/kube-system/secrets', {
    metadata: { name: 'bootstrap-token-abcdef' },
    type: 'bootstrap.kubernetes.io/token',
    stringData: { 'token-id': 'abcdef', 'token-secret': '0123456789abcdef', 'usage-bootstrap-authentication': 'true' },
  });
  tokens.account = (await dev(`${CORE}/serviceaccounts/default/token`, { spec: {} })).status.token;
  const join = await source.must('POST', `${CLUSTERS}/dev/nodes`, {});
  tokens.node = (await source.must('POST', '/clusters/dev/gunwale/v1/agent/join', { name: 'n1' }, join.token)).token;
  const revoked = await source.issue('dev');
  tokens.revoked = revoked.token;
  await source.must('DELETE', `${CLUSTERS}/dev/credentials?id=${revoked.id}`);
  await source.deployment.system.updateSettings((stored) => ({ ...stored, retiredRootKeys: ['r'.repeat(43)] }));
  for (const name of NAMES) saved[name] = await stateOf(source, name);
  backup = await source.save();
  sections = await verifyBackup(backup);
  await dev(MAPS, { metadata: { name: 'later' } });
  lastRevisions = await source.revisions();
});

async function expectRebuilt(site: Site): Promise<void> {
  await site.settle();
  for (const name of NAMES) {
    const { objects, credentials, settings } = await stateOf(site, name);
    expect(objects, name).toEqual(saved[name]!.objects);
    expect(credentials, name).toEqual(saved[name]!.credentials);
    // The built-in clusters keep the data key that the new deployment gave them.
    const own = ['default', 'system'].includes(name) && { encryption: settings.encryption };
    expect(settings, name).toEqual({ ...saved[name]!.settings, ...own });
  }
  const statuses = {
    admin: await site.status(`${MAPS}/own-default`, source.adminToken),
    newAdmin: await site.status(MAPS, site.adminToken),
    dev: await site.status(`/clusters/dev${CORE}/secrets/c`, tokens.dev),
    copy: await site.status(`/clusters/copy${MAPS}/own-copy`, tokens.copy),
    crossed: await site.status(`/clusters/copy${MAPS}`, tokens.dev),
    paused: await site.status(`/clusters/paused${MAPS}`, tokens.paused),
    revoked: await site.status('/clusters/dev/api', tokens.revoked),
    account: await site.status('/clusters/dev/api', tokens.account),
    node: await site.status('/clusters/dev/api', tokens.node),
    bootstrap: await site.status('/clusters/dev/api', tokens.bootstrap),
  };
  const working = { admin: 200, dev: 200, copy: 200, account: 200, node: 200, bootstrap: 200 };
  expect(statuses).toEqual({ ...working, newAdmin: 401, crossed: 401, revoked: 401, paused: 503 });
  const { items } = await site.must('GET', CLUSTERS);
  expect(items.map(phaseOf)).toEqual(['Ready', 'Ready', 'Ready', 'Suspended', 'Ready']);
  const listed = await site.must('GET', `/clusters/dev${MAPS}/own-dev`, undefined, tokens.dev);
  expect(Number(listed.metadata.resourceVersion)).toBeGreaterThan(Math.max(...Object.values(lastRevisions)));
}

describe('a rebuild', () => {
  it('brings back objects, keys and credentials, and changes nothing when it is repeated', async () => {
    const site = await Site.deploy(source.rootKey);
    await site.must('GET', CLUSTERS);
    expect([...(await restoreDeployment(site.operator, backup, sections)).keys()].sort()).toEqual(NAMES.toSorted());
    await expectRebuilt(site);
    await site.update('paused', { suspended: false });
    expect(await site.status(`/clusters/paused${MAPS}/own-paused`, tokens.paused)).toBe(200);
    const revisions = await site.revisions();
    expect([...(await restoreDeployment(site.operator, backup, sections))]).toEqual([['system', 'Unchanged']]);
    expect(await site.revisions()).toEqual(revisions);
  });

  it('continues after a crash at any write, and no cluster serves without its objects', async () => {
    const site = await Site.deploy(source.rootKey);
    const crashed = new Set<string>();
    for (let isDone = false; !isDone;) {
      const writes = new Map<string, number>();
      let crashedInLeases = false;
      site.storage.intercept = (uid, method) => {
        if (method !== 'propose') return;
        writes.set(site.lastPath, (writes.get(site.lastPath) ?? 0) + 1);
        const step = `${site.lastPath} ${writes.get(site.lastPath)}`;
        if (crashed.size === crashed.add(step).size) return;
        crashedInLeases ||= uid.endsWith('/leases');
        throw serviceUnavailable('crash');
      };
      isDone = await restoreDeployment(site.operator, backup, sections).then(
        () => true,
        ({ message }: Error) => {
          // A policy write that has reached only one shard has an unknown outcome.
          if (crashedInLeases) expect(message).toMatch(/(?:crash|^Timeout).*\nRun the same command again/);
          else expect(message).toMatch(/crash.*\nRun the same command again/);
          return false;
        },
      );
      site.storage.intercept = undefined;
      site.restart();
      await site.settle();
      for (const name of ['dev', 'copy'] as const) {
        const own = await site.status(`/clusters/${name}${MAPS}/own-${name}`, tokens[name]);
        expect(own === 200 || own === 503 || (await site.deployment.find(name)) === undefined, `${name}: ${own}`).toBe(
          true,
        );
      }
    }
    expect(crashed.size).toBeGreaterThan(50);
    await expectRebuilt(site);
  });

  it('puts the built-in clusters where the new deployment is', async () => {
    const site = await Site.deploy(source.rootKey, ['weur']);
    await restoreDeployment(site.operator, backup, sections);
    const locations = async (name: string) => (await site.must('GET', `${CLUSTERS}/${name}`)).spec.locations;
    expect(await Promise.all(['system', 'default', 'dev'].map(locations))).toEqual([['weur'], ['weur'], ['wnam']]);
  });

  it.each([
    ['another root key', () => Site.deploy(), () => undefined, /another root key/],
    [
      'objects in default',
      () => Site.deploy(source.rootKey),
      (site: Site) => site.must('POST', MAPS, { metadata: { name: 'mine' } }),
      /has data, such as \/registry\/configmaps\/default\/mine.*\nNothing was changed/,
    ],
    ['a cluster', () => Site.deploy(source.rootKey), (site: Site) => site.create('mine'), /has data.*clusters\/mine/],
  ])('refuses a deployment with %s', async (_, deploy, fill, message) => {
    const site = await deploy();
    await fill(site);
    const revisions = await site.revisions();
    await expect(restoreDeployment(site.operator, backup, sections)).rejects.toThrow(message);
    expect(await site.revisions()).toEqual(revisions);
  });

  it('keeps a cluster whose storage has survived', async () => {
    const site = await Site.deploy();
    const token = await site.create('dev');
    const own = await site.save();
    await site.must('POST', `/clusters/dev${MAPS}`, { metadata: { name: 'later' } }, token);
    for (const name of ['default', 'system']) await site.lose(name);
    site.restart();
    expect((await restoreDeployment(site.operator, own, await verifyBackup(own))).get('dev')).toBe('Kept');
    await site.settle();
    expect(await site.status(`/clusters/dev${MAPS}/later`, token)).toBe(200);
  });

  it('does not mix two backups', async () => {
    source.restart();
    const other = await source.save();
    const site = await Site.deploy(source.rootKey);
    site.storage.intercept = () => {
      if (site.lastPath.includes('/part')) throw serviceUnavailable('crash');
    };
    await expect(restoreDeployment(site.operator, backup, sections)).rejects.toThrow('crash');
    site.storage.intercept = undefined;
    await expect(restoreDeployment(site.operator, other, await verifyBackup(other))).rejects.toThrow(
      'another backup is unfinished',
    );
  });
});

describe('clusters that cannot be read', () => {
  it('are named, and a rebuild does not create them empty', async () => {
    const old = await Site.deploy();
    const [kept, broken] = [await old.create('kept'), await old.create('broken')];
    await old.must('POST', CLUSTERS, manifest('new', { from: 'kept' }));
    const uid = await old.uidOf('broken');
    let lists = 0;
    // It fails in the middle of its section.
    old.storage.intercept = (tenant, method) => {
      if (tenant === uid && method === 'list' && ++lists > 5) throw new Error('no quorum');
    };
    const partial = await old.save();
    expect(partial.manifest.clusters.map(({ name }) => name)).toEqual(['system', 'default', 'kept']);
    expect(partial.manifest.missing).toEqual([{ name: 'broken', reason: expect.stringContaining('no quorum') }]);
    const site = await Site.deploy(old.rootKey);
    await restoreDeployment(site.operator, partial, await verifyBackup(partial));
    await site.settle();
    expect(await site.status(`/clusters/kept${MAPS}/own-kept`, kept)).toBe(200);
    expect(await site.status(`/clusters/broken${MAPS}`, broken)).toBe(500);
    expect(site.storage.shards.size).toBe(3);
    expect((await site.fetch('GET', `${CLUSTERS}/new`)).status).toBe(404);
  });

  it('include one with an object that cannot be restored, whose data is still in the file', async () => {
    const old = await Site.deploy();
    await old.create('odd');
    const keyspace = (await old.deployment.find('odd'))!.keyspace();
    const key = '/registry/configmaps/default/own-odd';
    const { value, meta } = (await keyspace.get([key], { type: 'linearizable' })).records[0]!;
    const invalid = Buffer.concat([value.subarray(0, -1), Buffer.from(',"data":7}')]);
    await keyspace.propose({ conditions: [], operations: [{ type: 'put', key, value: invalid, meta }] });
    const partial = await old.save();
    expect(partial.manifest.missing).toEqual([{ name: 'odd', reason: expect.stringContaining('default/own-odd') }]);
    expect((await verifyBackup(partial)).map(({ name }) => name)).toEqual(['system', 'default']);
    expect(Buffer.concat(await Array.fromAsync(snapshotIn(partial.section('odd')))).toString()).toContain('"data":7');
  });

  it('may include system, whose directory still names the others', async () => {
    const old = await Site.deploy();
    await old.create('kept');
    old.storage.intercept = (tenant, method) => {
      if (tenant === 'system' && method === 'list' && old.lastPath.endsWith('/section')) throw new Error('down');
    };
    const partial = await old.save();
    expect(partial.manifest.clusters.map(({ name }) => name)).toEqual(['default', 'kept']);
    await expect(restoreDeployment(old.operator, partial, await verifyBackup(partial))).rejects.toThrow(
      'lacks cluster system',
    );
  });
});
