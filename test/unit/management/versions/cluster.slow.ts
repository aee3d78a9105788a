import { beforeEach, describe, expect, it, vi } from 'vitest';
import { CLUSTER_PATH, VERSION_PATH } from '../../../../src/apiserver/tenants/management.ts';
import { generateRootKey, operatorToken } from '../../../../src/apiserver/tenants/root-key.ts';
import { type ListRequest, UnavailableError } from '../../../../src/protocol/storage/keyspace.ts';
import { MemoryDeployment, MemoryStorage } from '../../../support/memory-deployment.ts';
import { adminToken, CLUSTERS, Management, manifest, reconcileCluster } from '../lifecycle/support.ts';
import { autoscaler, HPAS } from './support.ts';

let system: Management;
const settings = adminToken('admin');

const inCluster = (name: string, method: string, path: string, body?: object) =>
  system.call(method, `/clusters/${name}${path}`, body, name === 'default' ? undefined : 'admin');

/** Of the spec, the status and the server. */
async function versionsOf(name: string): Promise<unknown[]> {
  const { spec, status } = await system.get(name);
  return [spec.version, status.version, `1.${(await inCluster(name, 'GET', '/version')).body.minor}`];
}

const all = (version: string): string[] => [version, version, version];

describe('a Cluster', () => {
  beforeEach(async () => {
    system = await Management.start();
  });

  it('is 1.36 unless it names a version, and keeps its version if an update leaves it out', async () => {
    await system.create('plain', { settings });
    await system.create('new', { settings, version: '1.37' });
    await system.change('PUT', `${CLUSTERS}/new`, { ...(await system.get('new')), spec: { settings, ttl: '1h' } });
    expect([await versionsOf('plain'), await versionsOf('new')]).toEqual([all('1.36'), all('1.37')]);
    const accept = 'application/json;as=Table;v=v1;g=meta.k8s.io';
    const { body } = await system.call('GET', `${CLUSTERS}/new`, undefined, undefined, { accept });
    expect([body.columnDefinitions[6].name, body.rows[0].cells[6]]).toEqual(['Version', '1.37']);
  });

  it('takes the setting for spec.version, and validates its settings for that version', async () => {
    await system.create('setting', { settings: { ...settings, kubernetesVersion: '1.37' } });
    expect(await versionsOf('setting')).toEqual(all('1.37'));
    const refusal = async (spec: object) => (await system.call('POST', CLUSTERS, manifest('bad', spec))).body.message;
    expect(await refusal({ version: '1.38' })).toContain('supported values: "1.36", "1.37"');
    expect(await refusal({ version: '1.36', settings: { kubernetesVersion: '1.37' } })).toContain('use spec.version');
    expect(await refusal({ version: '1.37', settings: { featureGates: { HostnameOverride: false } } })).toContain(
      'locked',
    );
  });

  it('is checked at admission, also in a dry run', async () => {
    await system.create('checked', { settings: { ...settings, runtimeConfig: { 'api/beta': true } } });
    const dryRun = (version: string) => system.call('PATCH', `${CLUSTERS}/checked?dryRun=All`, { spec: { version } });
    const { status, headers } = await dryRun('1.37');
    expect([status, headers.get('warning')]).toEqual([200, expect.stringContaining('1.37 does not serve networking')]);
    await system.settle();
    expect(await versionsOf('checked')).toEqual(all('1.36'));
    await system.update('checked', { version: '1.37' });
    await inCluster('checked', 'POST', HPAS, autoscaler('zero'));
    const { body } = await dryRun('1.36');
    expect([body.code, body.details.causes]).toMatchObject([
      422,
      [{ field: 'spec.version', message: expect.stringContaining('"default/zero"') }],
    ]);
    await inCluster('checked', 'DELETE', `${HPAS}/zero`);
    await system.update('checked', { version: '1.36' });
    expect(await versionsOf('checked')).toEqual(all('1.36'));
  });

  it('may use the CEL functions of its version in its settings, which then prevent a rollback', async () => {
    const jwt = {
      issuer: { url: 'https://issuer.example', audiences: ['a'] },
      claimMappings: { username: { claim: 'sub', prefix: '' } },
      claimValidationRules: [{ expression: 'claims.roles.includes("dev")' }],
    };
    const spec = { settings: { ...settings, authentication: { jwt: [jwt] } } };
    await expect(system.create('cel', spec)).rejects.toThrow("undeclared reference to 'includes'");
    await system.create('cel', { ...spec, version: '1.37' });
    await expect(system.update('cel', { version: '1.36' })).rejects.toThrow(
      /settings are invalid in 1.36.*'includes'/s,
    );
  });

  it('refuses what would prevent a rollback from its acceptance on, across other changes of the settings', async () => {
    await system.create('a', { settings, version: '1.37' });
    await system.call('PATCH', `${CLUSTERS}/a`, { spec: { version: '1.36' } });
    expect((await system.call('POST', `${CLUSTERS}/a/rotate`, { phase: 'begin' })).status).toBe(200);
    expect((await inCluster('a', 'POST', HPAS, autoscaler('zero'))).status).toBe(409);
    const node = { metadata: { name: 'n' }, status: { nodeInfo: { kubeletVersion: 'v1.37.0' } } };
    expect((await inCluster('a', 'POST', '/api/v1/nodes', node)).status).toBe(409);
    await system.settle();
    expect(await versionsOf('a')).toEqual(all('1.36'));
  });

  it('keeps no fence after a dry run, a rejected request or a withdrawn rollback', async () => {
    await system.create('a', { settings, version: '1.37' });
    const write = async () => (await inCluster('a', 'POST', `${HPAS}?dryRun=All`, autoscaler('zero'))).status;
    const rollBack = async (query: string) =>
      (await system.call('PATCH', `${CLUSTERS}/a${query}`, { spec: { version: '1.36' } })).status;
    expect([await rollBack('?dryRun=All'), await write()]).toEqual([200, 201]);
    system.deployment.storage.intercept = (uid, method) => {
      if (uid === 'system' && method === 'propose') throw new UnavailableError('no quorum');
    };
    expect([await rollBack(''), await write()]).toEqual([500, 201]);
    system.deployment.storage.intercept = undefined;
    expect([await rollBack(''), await write()]).toEqual([200, 409]);
    await system.update('a', { version: '1.37' });
    expect(await write()).toBe(201);
  });

  it('is rolled back in several runs if its objects fill several pages', async () => {
    await system.create('a', { settings, version: '1.37' });
    for (const name of ['x', 'y', 'z'])
      await inCluster('a', 'POST', '/api/v1/namespaces/default/configmaps', {
        metadata: { name },
        data: { a: name.repeat(900_000) },
      });
    await system.call('PATCH', `${CLUSTERS}/a`, { spec: { version: '1.36' } });
    const pages: number[] = [];
    system.deployment.storage.intercept = (_, method, [request]) => {
      if (method !== 'list' || (request as ListRequest).prefix !== '/registry/') return;
      system.elapsedMs += 2_000;
      pages.push(pages.pop()! + 1);
    };
    do pages.push(0);
    while ((await reconcileCluster(system.deployment, 'a', {})).dueAt < Infinity);
    expect(pages.length).toBeGreaterThan(1);
    expect(Math.max(...pages)).toBeLessThanOrEqual(2);
    expect(await versionsOf('a')).toEqual(all('1.36'));
  });

  it('is checked again if its fence is gone, and a refusal holds back no other change', async () => {
    await system.create('raced', { settings, version: '1.37' });
    const spec = { version: '1.36', limits: { watches: 7 }, settings: { eventTTLSeconds: 9 } };
    await system.call('PATCH', `${CLUSTERS}/raced`, { spec });
    const tenant = (await system.deployment.find('raced'))!;
    await tenant.updateSettings((stored) => ({ ...stored, fence: undefined }));
    await inCluster('raced', 'POST', HPAS, autoscaler('zero'));
    await system.settle();
    expect(await versionsOf('raced')).toEqual(['1.36', '1.37', '1.37']);
    expect((await system.condition('raced', 'Reconciled'))?.message).toContain('"default/zero"');
    expect(await tenant.settings()).toMatchObject({ limits: spec.limits, settings: spec.settings });
    await inCluster('raced', 'DELETE', `${HPAS}/zero`);
    await system.settle(600_000);
    expect(await versionsOf('raced')).toEqual(all('1.36'));
  });

  it('needs the verb escalate only for the version of a built-in cluster', async () => {
    await system.update('system', { settings: { staticTokens: 'owner,owner,,' } });
    for (const verb of ['create', 'patch']) await system.grant('owner', verb);
    await system.create('owned', { settings }, 'owner');
    await system.update('owned', { version: '1.37' }, 'owner');
    expect(await versionsOf('owned')).toEqual(all('1.37'));
    await expect(system.update('default', { version: '1.37' }, 'owner')).rejects.toThrow(
      'requires the verb "escalate"',
    );
  });

  it("as a clone has its source's version, or passes the check", async () => {
    await system.create('source', { settings, version: '1.37' });
    await system.create('same', { settings, from: 'source' });
    await system.create('older', { settings, from: 'source', version: '1.36' });
    expect([await versionsOf('same'), await versionsOf('older')]).toEqual([all('1.37'), all('1.36')]);
    const role = '/apis/rbac.authorization.k8s.io/v1/clusterroles/system:cluster-trust-bundle-discovery';
    expect([(await inCluster('same', 'GET', role)).status, (await inCluster('older', 'GET', role)).status]).toEqual([
      200, 404,
    ]);

    const spec = { settings, from: 'source', version: '1.36' };
    await system.call('POST', CLUSTERS, manifest('late', spec));
    await inCluster('source', 'POST', HPAS, autoscaler('zero'));
    await expect(system.create('refused', spec)).rejects.toThrow('"default/zero"');
    await system.settle();
    expect((await system.condition('late', 'Ready'))?.message).toContain('"default/zero"');
    await system.update('late', { version: '1.37' });
    expect((await inCluster('late', 'GET', `${HPAS}/zero`)).status).toBe(200);
  });

  it('of default follows the settings route, and does not undo it', async () => {
    const put = async (update: object) => (await system.call('PUT', CLUSTER_PATH, update)).body.kubernetesVersion;
    expect(await put({})).toBe('1.36');
    await put({ settings: { kubernetesVersion: '1.37' }, dryRun: true });
    expect(await put({})).toBe('1.36');
    await system.update('default', { version: '1.37' });
    expect(await put({ settings: {}, replace: true })).toBe('1.37');
    expect(await versionsOf('default')).toEqual(all('1.37'));
    expect(await put({ settings: { kubernetesVersion: '1.36' } })).toBe('1.36');
    await system.settle();
    await system.update('default', { limits: { watches: 9 } });
    expect(await versionsOf('default')).toEqual([undefined, '1.36', '1.36']);
    await system.update('default', { version: '1.37' });
    expect(await versionsOf('default')).toEqual(all('1.37'));
  });
});

describe.each([
  ['with a root key', generateRootKey()],
  ['without a root key', undefined],
])('default under GUNWALE_CONFIG, %s', (_, rootKey) => {
  /** Returns a function that sends a request to a new isolate. */
  function deploy(storage: MemoryStorage, fields: object) {
    const tenant = { uid: 'configured', name: 'default', replicas: [1] };
    const env = { GUNWALE_ROOT_KEY: rootKey, GUNWALE_CONFIG: JSON.stringify({ tenant, ...settings, ...fields }) };
    const deployment = new MemoryDeployment(env, storage);
    return async (path = '/version', method = 'GET', body?: object, token = 'admin') => {
      const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
      const request = new Request(`https://test${path}`, { method, headers, body: JSON.stringify(body) });
      return (await deployment.fetch(request)).json<Record<string, unknown>>();
    };
  }

  it('changes with the binding through the check, and stays if that names no version', async () => {
    const storage = new MemoryStorage();
    const minor = async (fields: object) => (await deploy(storage, fields)()).minor;
    expect([await minor({}), await minor({ kubernetesVersion: '1.37' }), await minor({})]).toEqual(['36', '37', '37']);
    expect(await minor({ featureGates: { HPAGeneration: true } })).toBe('37');
    expect((await deploy(storage, { featureGates: { HostnameOverride: false } })()).message).toContain(
      '"featureGates" for a cluster of Kubernetes 1.37',
    );
    await deploy(storage, {})(HPAS, 'POST', autoscaler('zero'));
    const log = vi.spyOn(console, 'error').mockReturnValue();
    expect(await minor({ kubernetesVersion: '1.36' })).toBe('37');
    expect(log.mock.lastCall).toEqual([expect.stringContaining('"default/zero"')]);
    log.mockRestore();
    await deploy(storage, {})(`${HPAS}/zero`, 'DELETE');
    expect(await minor({ kubernetesVersion: '1.36' })).toBe('36');
  });

  it('is created with the version of the binding', async () => {
    const storage = new MemoryStorage();
    const request = deploy(storage, { kubernetesVersion: '1.37' });
    expect((await request('/apis/apiregistration.k8s.io/v1/apiservices/v1.storagemigration.k8s.io')).kind).toBe(
      'APIService',
    );
    expect((await deploy(storage, {})()).minor).toBe('37');
  });

  if (rootKey !== undefined)
    it('keeps a version from the operator route when an isolate starts', async () => {
      const storage = new MemoryStorage();
      const request = deploy(storage, { kubernetesVersion: '1.36' });
      const update = { kubernetesVersion: '1.37' };
      expect((await request(VERSION_PATH, 'PUT', update)).code).toBe(401);
      await request(VERSION_PATH, 'PUT', { ...update, dryRun: true }, await operatorToken(rootKey));
      expect((await request()).minor).toBe('36');
      expect(await request(VERSION_PATH, 'PUT', update, await operatorToken(rootKey))).toEqual(update);
      expect((await deploy(storage, { kubernetesVersion: '1.36' })()).minor).toBe('37');
    });
});
