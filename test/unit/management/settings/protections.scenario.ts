import { expect, test } from 'vitest';
import { PROTECTIONS, protectionsOn } from '../../../../src/apiserver/config/protections.ts';
import { CLUSTER_PATH } from '../../../../src/apiserver/tenants/management.ts';
import { rootKeysByFingerprint } from '../../../../src/cli/backup/keys.ts';
import { restoreCluster, restoreSection } from '../../../../src/cli/backup/restore.ts';
import { verifySection } from '../../../../src/cli/backup/verify.ts';
import { finishRestore } from '../../../../src/management/snapshots/restore.ts';
import { fileOf } from '../../../support/snapshots.ts';
import { Site } from '../backup/support.ts';
import { CLUSTERS, manifest, reconcileCluster } from '../lifecycle/support.ts';

const COPY = { offline: true, skipSimulatedWebhooks: true, authentication: { anonymous: { enabled: false } } };
const OPEN = { authentication: { anonymous: { enabled: true } } };

const site = await Site.deploy();
await site.create('copy', { settings: COPY });

const save = async (name: string): Promise<Uint8Array> =>
  (await site.fetch('GET', `${CLUSTERS}/${name}/snapshot`)).bytes();

async function restore(name: string, file: Uint8Array, query = ''): Promise<void> {
  const path = `${CLUSTERS}/${name}/restore`;
  const { id } = await site.must('POST', path + query);
  await site.must('PUT', `${path}?id=${id}&part=0`, file);
  do await reconcileCluster(site.deployment, name, { restore: finishRestore });
  while ((await site.must('GET', `${path}?id=${id}`)).phase !== 'Done');
}

/** As `kubectl replace` with a manifest that has no settings. */
async function replace(name: string): Promise<void> {
  const { metadata, spec } = await site.must('GET', `${CLUSTERS}/${name}`);
  await site.must(
    'PUT',
    `${CLUSTERS}/${name}`,
    manifest(name, { from: spec.from }, { resourceVersion: metadata.resourceVersion }),
  );
  await site.settle();
}

async function expectOn(name: string, expected: readonly string[] = PROTECTIONS): Promise<void> {
  expect(protectionsOn(await (await site.deployment.find(name))!.config())).toEqual(expected);
  expect(protectionsOn((await site.must('GET', `${CLUSTERS}/${name}`)).status.settings)).toEqual(expected);
  const anonymous = await site.deployment.fetch(new Request(`https://test/clusters/${name}/version`));
  expect(anonymous.status).toBe(expected.includes('noAnonymous') ? 401 : 200);
}

test('a copy and its clones keep what a write leaves out', async () => {
  await site.create('clone', { from: 'copy', settings: { authentication: { jwt: [] } } });
  await site.create('second', { from: 'clone' });
  for (const name of ['copy', 'clone', 'second']) {
    await expectOn(name);
    await site.update(name, { settings: { offline: null, authentication: { anonymous: null, jwt: [] } } });
    await expectOn(name);
    await replace(name);
    await expectOn(name);
  }
});

test("the default that an earlier release's command sends with an OIDC flag opens no clone", async () => {
  await site.create('oidc', { from: 'copy' });
  await site.update('oidc', { settings: { ...OPEN, flags: { 'oidc-client-id': 'a' } } });
  await expectOn('oidc');
  await site.update('oidc', { settings: OPEN });
  await expectOn('oidc', ['offline', 'skipSimulatedWebhooks']);
});

test('an explicit value lifts one protection, and anonymous access is not passed on', async () => {
  await site.create('lifted', { from: 'copy', settings: { offline: false, ...OPEN } });
  await restore('lifted', await save('copy'));
  await expectOn('lifted', ['skipSimulatedWebhooks']);
  await site.create('of-lifted', { from: 'lifted' });
  await site.create('restored');
  await restore('restored', await save('lifted'));
  for (const name of ['of-lifted', 'restored']) await expectOn(name, ['skipSimulatedWebhooks', 'noAnonymous']);
  await replace('lifted');
  await expectOn('lifted');
});

test('a copy without a record, as release 0.2.0 stored it, is protected', async () => {
  await site.create('old', { settings: COPY });
  await (await site.deployment.find('old'))!.updateSettings(({ protections: _, ...stored }) => stored);
  await site.must('PATCH', `${CLUSTERS}/old/status`, { status: { settings: null, protections: null } });
  await replace('old');
  await expectOn('old');
});

test('a snapshot of release 0.2.0 protects its target, or is refused', async () => {
  const [first, ...lines] = Buffer.from(await save('copy'))
    .toString()
    .trim()
    .split('\n');
  const header = JSON.parse(first!);
  delete header.settings.protections;
  const file = fileOf([JSON.stringify(header), ...lines.slice(0, -1)]);
  await site.create('target', { settings: OPEN });
  await expect(restore('target', file)).rejects.toThrow('update target --offline --anonymous-auth=false"');
  await site.update('target', { settings: { offline: true } });
  await expect(restore('target', file)).rejects.toThrow('update target --anonymous-auth=false"');
  await site.update('target', { settings: { authentication: null } });
  await expectOn('target', ['offline']);
  await restore('target', file);
  await site.create('new');
  await restore('new', file, '?clone=true');
  for (const name of ['target', 'new']) {
    await expectOn(name);
    await replace(name);
    await expectOn(name);
  }
});

test('default keeps the protections through a deploy, until its Cluster lifts one', async () => {
  await expect(restore('default', await save('copy'))).rejects.toThrow('deploy it with --offline');
  await site.must('PUT', CLUSTER_PATH, { settings: { offline: true } });
  await restore('default', await save('copy'));
  await site.must('PUT', CLUSTER_PATH, { settings: OPEN, replace: true });
  await site.create('of-default', { from: 'default' });
  for (const name of ['default', 'of-default']) await expectOn(name);
  await expect(site.update('default', { settings: { eventTTLSeconds: 1 } })).rejects.toThrow('gunwale deploy');
  await site.update('default', { settings: OPEN });
  await expectOn('default', ['offline', 'skipSimulatedWebhooks']);
});

test('a clone that lost its storage is protected again, from a backup or a plain snapshot', async () => {
  await site.create('lost', { from: 'copy' });
  const [backup, file] = [await site.save(), await save('lost')];
  const section = await verifySection('lost', () => [file]);
  const keys = await rootKeysByFingerprint([site.rootKey]);
  for (const rebuild of [
    () => restoreCluster(site.operator, backup, 'lost', keys),
    () => restoreSection(site.operator, section, section.checksum),
  ]) {
    await site.lose('lost');
    await rebuild();
    await site.settle();
    await expectOn('lost');
  }
});

test("an ordinary cluster that is rebuilt from a copy's snapshot is protected", async () => {
  await site.create('plain', { settings: OPEN });
  const file = await save('copy');
  const section = await verifySection('plain', () => [file]);
  const rebuild = (): Promise<unknown> => restoreSection(site.operator, section, section.checksum);
  await expect(site.lose('plain').then(rebuild)).rejects.toThrow('--anonymous-auth=false');
  await site.must('PATCH', `${CLUSTERS}/plain`, { spec: { settings: null } });
  await rebuild();
  await site.settle();
  await expectOn('plain');
});
