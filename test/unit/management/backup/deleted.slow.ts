import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { labelOf } from '../../../../src/apiserver/config/ingress-names.ts';
import {
  ORIGINAL_UID_ANNOTATION,
  OWNER_ANNOTATION,
  SUSPENDED_BY_ANNOTATION,
  TENANCY_VERSION,
} from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { QUOTAS_PATH } from '../../../../src/apiserver/tenants/owner-quota.ts';
import type { BackupFile } from '../../../../src/cli/backup/file.ts';
import { rootKeysByFingerprint } from '../../../../src/cli/backup/keys.ts';
import { restoreCluster, restoreDeployment, restoreSection } from '../../../../src/cli/backup/restore.ts';
import { verifyBackup, verifySection } from '../../../../src/cli/backup/verify.ts';
import type { KubeObject } from '../../../../src/machinery/api/object.ts';
import { serviceUnavailable } from '../../../../src/machinery/status/status.ts';
import type { Answer } from '../../../support/app.ts';
import { CLUSTERS, manifest, reconcileCluster } from '../lifecycle/support.ts';
import { CORE, Site } from './support.ts';

const DEV = `/clusters/dev${CORE}`;
const OWN = `${DEV}/configmaps/own-dev`;
const ANN = { annotations: { [OWNER_ANNOTATION]: 'ann' } };

let site: Site;
let printed: string;

beforeEach(async () => {
  site = await Site.deploy();
  printed = '';
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => {
    printed += String(text);
    return true;
  });
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

async function restore(backup: BackupFile, dryRun = false): Promise<string | undefined> {
  const keys = await rootKeysByFingerprint([site.rootKey, backup.rootKey]);
  const outcome = await restoreCluster(site.operator, backup, 'dev', keys, { dryRun });
  if (!dryRun) await site.settle();
  return outcome.get('dev');
}

async function remove(name = 'dev'): Promise<void> {
  await site.must('DELETE', `${CLUSTERS}/${name}`);
  await site.settle();
}

/** Returns the last backup that has the cluster. */
async function saveAndRemove(): Promise<BackupFile> {
  const backup = await site.save();
  await remove();
  return backup;
}

async function create(spec: object, metadata: object): Promise<void> {
  await site.must('POST', CLUSTERS, manifest('dev', spec, metadata));
  await site.settle();
}

const object = (): Promise<Answer['body']> => site.must('GET', `${CLUSTERS}/dev`);

const conditions = async (): Promise<Record<string, string>> =>
  Object.fromEntries((await object()).status.conditions.map(({ type, reason }: Answer['body']) => [type, reason]));

const setQuota = (name: string, spec: object): Promise<unknown> =>
  site.must('POST', `/clusters/system${QUOTAS_PATH}`, {
    apiVersion: TENANCY_VERSION,
    kind: 'OwnerQuota',
    metadata: { name },
    spec,
  });

const accountToken = async (token: string): Promise<string> => {
  await site.fetch('POST', `${DEV}/serviceaccounts`, { metadata: { name: 'robot' } }, token);
  return (await site.must('POST', `${DEV}/serviceaccounts/robot/token`, { spec: {} }, token)).status.token;
};

it('returns with its spec, metadata, keys and credentials, in isolates that saw the deletion or did not', async () => {
  const spec = { version: '1.37', shards: ['leases'], replicas: 1, limits: { watches: 7 }, jurisdiction: 'eu' };
  const metadata = { labels: { team: 'a' }, annotations: { ...ANN.annotations, note: 'b' } };
  await create({ ...spec, settings: { staticTokens: 'static,admin,,system:masters' } }, metadata);
  const { token } = await site.issue('dev');
  const leases = '/clusters/dev/apis/coordination.k8s.io/v1/namespaces/default/leases';
  await site.must('POST', leases, { metadata: { name: 'held' } }, token);
  await site.must('POST', `${DEV}/secrets`, { metadata: { name: 's' }, data: { key: 'eA==' } }, token);
  const account = await accountToken(token);
  const [before, uid, unaware] = [await object(), await site.uidOf('dev'), site.deployment];
  const { keys } = (await (await site.deployment.find('dev'))!.settings())!;
  site.restart();
  const backup = await saveAndRemove();
  const aware = site.deployment;
  expect(await site.status(`${DEV}/secrets/s`, token)).toBe(404);
  site.restart();

  const revisions = await site.revisions();
  expect([await restore(backup, true), await site.revisions()]).toEqual(['Recreated', revisions]);
  expect(await restore(backup)).toBe('Recreated');
  const after = await object();
  expect([after.spec, after.metadata.labels, after.metadata.annotations]).toEqual([
    before.spec,
    before.metadata.labels,
    { ...before.metadata.annotations, [ORIGINAL_UID_ANNOTATION]: uid },
  ]);
  expect(await conditions()).toMatchObject({ Ready: 'Ready', Reconciled: 'Reconciled' });
  expect(after.status).toMatchObject({ version: '1.37', shards: [{ resources: ['leases'] }] });
  expect(await site.uidOf('dev')).toMatch(/--eu$/);
  expect(site.storage.purged.has(uid)).toBe(true);
  expect((await (await site.deployment.find('dev'))!.settings())!.keys).toEqual(keys);
  for (const isolate of [site.deployment, aware, unaware]) {
    site.deployment = isolate;
    expect((await site.must('GET', `${DEV}/secrets/s`, undefined, token)).data).toEqual({ key: 'eA==' });
    expect(await site.status(`${leases}/held`, 'static')).toBe(200);
    expect(await site.status('/clusters/dev/api', account)).toBe(200);
  }
  expect([await restore(backup, true), await restore(backup)]).toEqual(['Unchanged', 'Unchanged']);
});

it('survives later backups, deletions and losses, with the tokens of each time', async () => {
  const tokens = [await site.create('dev')];
  const first = await saveAndRemove();
  await restore(first);
  tokens.push((await site.issue('dev')).token);
  const account = await accountToken(tokens[0]!);
  const second = await saveAndRemove();
  await restore(second);
  const statuses = (): Promise<number[]> =>
    Promise.all([...tokens.map((token) => site.status(OWN, token)), site.status('/clusters/dev/api', account)]);
  expect(await statuses()).toEqual([200, 200, 200]);
  const third = await site.save();
  await site.lose('dev');
  await restore(first);
  expect(await statuses()).toEqual([200, 401, 401]);
  site = await Site.deploy(site.rootKey);
  await restoreDeployment(site.operator, third, await verifyBackup(third));
  await site.settle();
  expect(await statuses()).toEqual([200, 200, 200]);
});

it('keeps the names of its Ingresses, and passes them to no other cluster', async () => {
  await site.create('dev');
  const uid = (await site.deployment.find('dev'))!.ref.uid;
  const routed = async (): Promise<string | undefined> => (await site.deployment.directory.lookUpByUid(uid))?.uid;
  site.env.GUNWALE_INGRESS_DOMAIN = 'example.net';
  site.restart();
  const { token } = await site.issue('dev');
  const ingress = {
    metadata: { name: 'web', namespace: 'default' },
    spec: { ingressClassName: 'gunwale', defaultBackend: { service: { name: 'web', port: { number: 80 } } } },
  };
  await site.must('POST', '/clusters/dev/apis/networking.k8s.io/v1/namespaces/default/ingresses', ingress, token);
  await site.update('dev', { settings: { ingress: 'public' } });
  const visit = async (): Promise<number> => {
    const url = `https://${labelOf(uid, ingress as unknown as KubeObject, '')}.example.net/`;
    const { status } = await site.deployment.fetch(new Request(url));
    await Promise.all(site.deployment.background);
    return status;
  };
  // The name is known, and its Service does not exist.
  expect(await visit()).toBe(503);
  const visited = site.deployment;
  site.restart();
  await restore(await saveAndRemove());
  expect([await routed(), await visit()]).toEqual([await site.uidOf('dev'), 503]);
  site.deployment = visited;
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 600_000 });
  await visit();
  expect([await routed(), await visit()]).toEqual([await site.uidOf('dev'), 503]);
  await remove();
  await site.create('dev');
  expect([await routed(), await visit()]).toEqual([undefined, 404]);
});

it('is finished by repeating the command after a crash at any write, and never serves a part', async () => {
  await site.create('source');
  const token = await site.create('dev', { from: 'source', shards: ['events'] });
  const backup = await saveAndRemove();
  await remove('source');
  let crashes = 0;
  for (let hasCrashed = true; hasCrashed; crashes++) {
    let writes = 0;
    site.storage.intercept = (_, method) => {
      if (method === 'propose' && writes++ >= crashes) throw serviceUnavailable('crash');
    };
    const keys = await rootKeysByFingerprint([site.rootKey]);
    hasCrashed = await restoreCluster(site.operator, backup, 'dev', keys).then(
      () => false,
      ({ message }: Error) => {
        expect(message).toContain('crash');
        return true;
      },
    );
    site.storage.intercept = undefined;
    site.restart();
    await site.settle();
    const served = await site.fetch('GET', `${DEV}/configmaps`, undefined, token);
    if (served.ok) expect(await served.text()).toContain('own-dev');
    await restore(backup);
    expect([await site.status(OWN, token), await conditions()], `write ${crashes}`).toMatchObject([
      200,
      { Ready: 'Ready', Reconciled: 'Reconciled' },
    ]);
    expect((await object()).spec.from).toBe('source');
    await remove();
    expect([...site.storage.shards.keys()].sort()).toEqual(['default', 'system']);
  }
  expect(crashes).toBeGreaterThan(12);
}, 300_000);

it.each(['part', 'begin'])('is not provisioned while a restore has stopped at %s, and can be deleted', async (step) => {
  await site.create('dev');
  const backup = await saveAndRemove();
  site.storage.intercept = () => {
    if (site.lastPath.includes(`/${step}?`)) throw serviceUnavailable('crash');
  };
  await expect(restore(backup)).rejects.toThrow('again to continue');
  site.storage.intercept = undefined;
  await site.settle();
  expect([await conditions(), site.storage.shards.size]).toMatchObject([
    { Ready: 'Restoring' },
    step === 'part' ? 3 : 2,
  ]);
  await remove();
  expect([site.storage.shards.size, await site.deployment.find('dev')]).toEqual([2, undefined]);
});

it('leaves no directory entry if it is deleted during the restore', async () => {
  await site.create('dev');
  const backup = await saveAndRemove();
  site.storage.intercept = async (uid, method) => {
    if (uid !== 'system' || method !== 'propose' || !site.lastPath.includes('/begin?')) return;
    site.storage.intercept = undefined;
    await remove();
  };
  await expect(restore(backup)).rejects.toThrow('deleted during the restore');
  expect(await site.deployment.find('dev')).toBeUndefined();
});

it.each([
  ['5m', undefined, '1h'],
  ['5m', '30m', '1800s'],
  ['2h', undefined, '2h'],
])('gets time after a TTL of %s has ended, under a maxTTL of %s', async (ttl, maxTTL, expected) => {
  if (maxTTL) await setQuota('default', { maxTTL });
  await create({ ttl }, ANN);
  const backup = await site.save();
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 3 * 3_600_000 });
  await reconcileCluster(site.deployment, 'dev');
  await site.settle();
  expect(await restore(backup)).toBe('Recreated');
  const { spec, status } = await object();
  expect([spec.ttl, Date.parse(status.expiresAt) > Date.now() + 1_700_000]).toEqual([expected, true]);
  expect(printed).toContain(`TTL of ${ttl} has ended: it is deleted ${expected} from now`);
});

it('is refused while it is being deleted, and once its name belongs to another', async () => {
  await site.create('dev');
  const [backup, uid] = [await site.save(), await site.uidOf('dev')];
  await site.must('DELETE', `${CLUSTERS}/dev`);
  for (const dryRun of [true, false])
    await expect(restore(backup, dryRun)).rejects.toThrow(/still being deleted.*\nNothing was changed/);
  await site.settle();
  const forged = { annotations: { [ORIGINAL_UID_ANNOTATION]: uid } };
  await create({}, forged);
  await site.must('PATCH', `${CLUSTERS}/dev`, { metadata: forged });
  await expect(restore(backup)).rejects.toThrow(/another cluster of this name: delete.*\nNothing was changed/);
  await remove();
  await restore(backup);
  await site.must('PATCH', `${CLUSTERS}/dev`, { metadata: { annotations: null } });
  expect((await object()).metadata.annotations[ORIGINAL_UID_ANNOTATION]).toBe(uid);
});

it('says what to do with a Cluster that a restore of system has left without storage', async () => {
  const token = await site.create('dev');
  const backup = await saveAndRemove();
  await site.lose('system');
  site.restart();
  await restoreCluster(site.operator, backup, 'system', await rootKeysByFingerprint([site.rootKey]));
  await expect(restore(backup)).rejects.toThrow('run "gunwale cluster delete dev", and repeat this');
  await remove();
  expect([await restore(backup), await site.status(OWN, token)]).toEqual(['Recreated', 200]);
});

it('does not stop a restore of the whole deployment that deleted it', async () => {
  const token = await site.create('dev');
  const backup = await saveAndRemove();
  const outcome = await restoreDeployment(site.operator, backup, await verifyBackup(backup));
  expect(Object.fromEntries(outcome)).toEqual({ system: 'Restored', default: 'Restored', dev: 'Deleted' });
  await remove();
  expect([await restore(backup), await site.status(OWN, token)]).toEqual(['Recreated', 200]);
});

it("counts against its owner's quota, whatever names that allows now", async () => {
  await create({}, ANN);
  const backup = await saveAndRemove();
  await setQuota('ann', { owner: 'ann', clusters: 1, names: ['other', 'x-{uid}'] });
  await site.must('POST', CLUSTERS, manifest('other', {}, ANN));
  for (const dryRun of [true, false])
    await expect(restore(backup, dryRun)).rejects.toThrow(/limited: clusters=1: raise the quota/);
  await remove('other');
  expect(await restore(backup)).toBe('Recreated');
});

it("is not bound by the default quota if it is the operator's", async () => {
  await setQuota('default', { clusters: 0, maxTTL: '1h' });
  await site.create('dev');
  expect(await restore(await saveAndRemove())).toBe('Recreated');
});

it('keeps the restrictions that the operator imposed after the backup', async () => {
  await create({ ttl: '2h' }, ANN);
  const backup = await site.save();
  await site.update('dev', { suspended: true, limits: { watches: 3 } });
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 3 * 3_600_000 });
  await reconcileCluster(site.deployment, 'dev');
  await site.settle();
  await restore(backup);
  const { metadata, spec } = await object();
  expect([spec, metadata.annotations[SUSPENDED_BY_ANNOTATION]]).toMatchObject([
    { suspended: true, limits: { watches: 3 } },
    'gunwale:operator',
  ]);
  expect(await (await site.deployment.find('dev'))!.settings()).toMatchObject({ state: 'suspended' });
  await site.update('dev', { suspended: false });
  expect(await site.status(`${DEV}/configmaps`, (await site.issue('dev')).token)).toBe(200);
});

it('loses its owner references, and in another deployment its kubeconfig Secret', async () => {
  const ownerReferences = [{ apiVersion: 'v1', kind: 'Namespace', name: 'gone', uid: 'gone' }];
  await create({ kubeconfigSecret: { namespace: 'default' } }, { ownerReferences });
  const { token } = await site.issue('dev');
  const backup = await saveAndRemove();
  await restore(backup);
  const { metadata, spec } = await object();
  expect([metadata.ownerReferences, spec.kubeconfigSecret]).toEqual([undefined, { namespace: 'default' }]);
  const secret = (): Promise<Answer['body']> => site.must('GET', `/clusters/system${CORE}/secrets/dev-kubeconfig`);
  await reconcileCluster(site.deployment, 'dev');
  const { data } = await secret();
  await reconcileCluster(site.deployment, 'dev');
  expect((await secret()).data).toEqual(data);
  site = await Site.deploy();
  await restore(backup);
  expect([(await object()).spec.kubeconfigSecret, await site.status('/clusters/dev/api', token)]).toEqual([
    undefined,
    200,
  ]);
  expect(printed).toMatch(/ownerReferences are left out[\s\S]*kubeconfigSecret is left out/);
});

it('with deletion protection, takes a restore only if its storage is lost', async () => {
  await create({ deletionProtection: true }, {});
  const backup = await site.save();
  const file = await (await site.fetch('GET', `${CLUSTERS}/dev/snapshot`)).bytes();
  const section = await verifySection('dev', () => [file]);
  const revisions = await site.revisions();
  for (const dryRun of [true, false]) await expect(restore(backup, dryRun)).rejects.toThrow('deletion protection');
  await expect(restoreSection(site.operator, section, 'id')).rejects.toThrow('deletion protection');
  expect(await site.revisions()).toEqual(revisions);
  await site.lose('dev');
  expect([await restore(backup, true), site.storage.shards.size]).toEqual(['Restored', 2]);
  expect(await restore(backup)).toBe('Restored');
});

it('a dry run of a whole restore passes where system has no storage yet', async () => {
  using _errors = vi.spyOn(console, 'error').mockReturnValue();
  await site.create('dev');
  const backup = await site.save();
  const sections = await verifyBackup(backup);
  site.storage.shards.clear();
  site.restart();
  const outcome = await restoreDeployment(site.operator, backup, sections, { dryRun: true });
  expect([[...outcome.keys()].sort(), site.storage.shards.size]).toEqual([['default', 'dev', 'system'], 0]);
});

it('a dry run of a whole restore changes nothing, and a protected default refuses one', async () => {
  await site.create('dev');
  const backup = await site.save();
  site = await Site.deploy(site.rootKey);
  await site.must('GET', CLUSTERS);
  await site.settle();
  const [revisions, sections] = [await site.revisions(), await verifyBackup(backup)];
  const outcome = await restoreDeployment(site.operator, backup, sections, { dryRun: true });
  expect([[...outcome.values()], await site.revisions()]).toEqual([['Restored', 'Restored', 'Restored'], revisions]);
  await site.update('default', { deletionProtection: true });
  await expect(restoreDeployment(site.operator, backup, sections)).rejects.toThrow(/"default".*deletion protection/);
});
