/** A cluster from before encryption is encrypted beside writes, and its files are searched for the values. */

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { gunwale, outputOf } from '../e2e/cli/run.ts';
import { readLiveFiles } from '../support/live-files.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, named } from './rig/support/api.ts';
import { awaitCluster } from './rig/support/tenants.ts';
import { WatchClient } from './rig/support/watches.ts';

const SECRETS = `${CORE}/secrets`;
/** A multiple of three bytes, so that its base64 repeats too. */
const MARKER = 'correct-horse-1';
let rig: Rig;

const secret = (name: string, repeats = 4): object => ({
  metadata: { name, annotations: { copy: MARKER } },
  stringData: { value: MARKER.repeat(repeats) },
});

const encrypt = (...flags: string[]): Promise<string> =>
  outputOf(gunwale(['cluster', 'encrypt', 'default', '--kubeconfig', rig.operatorKubeconfig, ...flags], rig.data));

const filesWithValues = (): string[] =>
  readLiveFiles(join(rig.data, 'state'))
    .filter(({ bytes }) => bytes.includes(MARKER) || bytes.includes(btoa(MARKER)))
    .map(({ name }) => name);

/** Returns the names of the acknowledged Secrets. */
async function writeDuring(work: Promise<unknown>, prefix: string): Promise<string[]> {
  const names: string[] = [];
  for (let i = 0; await Promise.race([work.then(() => false), sleep(100, true)]); i++) {
    const response = await rig.fetch(SECRETS, { body: secret(`${prefix}-${i}`), isolate: 0 });
    const text = await response.text();
    expect([201, 429, 503, 504], text).toContain(response.status);
    if (response.ok) names.push(`${prefix}-${i}`);
  }
  expect(names).not.toEqual([]);
  return names;
}

async function expectReadable(names: string[]): Promise<void> {
  const { items } = await rig.json<{ items: { metadata: { name: string }; data: { value: string } }[] }>(SECRETS);
  const values = new Map(items.map(({ metadata, data }) => [metadata.name, atob(data.value)]));
  for (const name of names) expect(values.get(name), name).toBe(MARKER.repeat(4));
  expect(values.get('large')).toBe(MARKER.repeat(69_000));
}

beforeAll(async () => {
  rig = await startRig({ legacyConfig: true, isolates: 2, rtt: 0 });
  for (const body of [secret('large', 69_000), secret('deleted', 20_000), secret('changed', 500)])
    await rig.json(SECRETS, { body });
  await rig.json(`${SECRETS}/deleted`, { method: 'DELETE' });
  await rig.json(`${SECRETS}/changed`, { method: 'PUT', body: secret('changed') });
  await rig.redeploy({ bindings: { ...rig.bindings, GUNWALE_ROOT_KEY: rig.rootKey } });
  await rig.ready();
});

afterAll(() => rig?.stop());

test('no file holds a value afterwards, even after a write through a stale isolate', async () => {
  await rig.json(SECRETS, { body: secret('before'), isolate: 1 });
  expect(filesWithValues().length).toBeGreaterThanOrEqual(3);
  const written = await writeDuring(encrypt(), 'first');
  expect(filesWithValues()).toEqual([]);
  await rig.json(SECRETS, { body: secret('stale'), isolate: 1 });
  expect(filesWithValues()).toEqual([]);
  await expectReadable([...written, 'changed', 'before', 'stale']);
});

test('the data key rotates beside writes', async () => {
  await expectReadable(await writeDuring(encrypt('--rotate-key'), 'second'));
  expect((await awaitCluster(rig, 'default')).status?.encryption).toEqual({ keyVersion: 2, migrating: false });
});

test('shared watches and the garbage collector read encrypted Secrets', async ({ onTestFinished }) => {
  const client = new WatchClient(rig);
  onTestFinished(() => client.close());
  const watches = await client.openMany(10, SECRETS, () => 'labelSelector=owned');
  const owner = await rig.json<{ metadata: { uid: string } }>(SECRETS, { body: named('owner') });
  const ownerReferences = [{ apiVersion: 'v1', kind: 'Secret', name: 'owner', uid: owner.metadata.uid }];
  await rig.json(SECRETS, { body: { metadata: { name: 'owned', labels: { owned: 'yes' }, ownerReferences } } });
  await rig.json(`${SECRETS}/owner`, { method: 'DELETE' });
  for (const { events } of watches.map((watch) => watch.read()))
    await expect.poll(() => events).toEqual(['ADDED owned', 'DELETED owned']);
});
