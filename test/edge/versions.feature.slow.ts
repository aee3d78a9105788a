import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { VERSION_PATH } from '../../src/apiserver/tenants/management.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, named, RBAC, statusOf } from './rig/support/api.ts';
import { WatchClient } from './rig/support/watches.ts';

const MAPS = `${CORE}/configmaps`;
const ISOLATES = [0, 1, 2];
const MIGRATIONS = '/apis/storagemigration.k8s.io/v1/storageversionmigrations';
const MIGRATOR_ROLE = `${RBAC}/clusterroles/system:controller:storage-version-migrator-controller`;
const MIGRATION_SERVICE = '/apis/apiregistration.k8s.io/v1/apiservices/v1.storagemigration.k8s.io';

let rig: Rig;
beforeAll(async () => {
  rig = await startRig({ rtt: 20, regions: ['wnam', 'weur', 'eeur'], isolates: 3 });
});
afterAll(() => rig?.stop());

/** Creates, updates, reads and deletes through one isolate. Any other status than success fails it. */
async function work(isolate: number, events: string[], signal: AbortSignal): Promise<void> {
  for (let n = 0; !signal.aborted; n++) {
    const name = `load-${isolate}-${n}`;
    await rig.json(MAPS, { method: 'POST', body: named(name), isolate });
    await rig.json(`${MAPS}/${name}`, { method: 'PATCH', body: { data: { a: 'b' } }, isolate });
    await rig.json(`${MAPS}?limit=5`, { isolate });
    await rig.json(`${MAPS}/${name}`, { method: 'DELETE', isolate });
    events.push(...['ADDED', 'MODIFIED', 'DELETED'].map((type) => `${type} ${name}`));
  }
}

const minors = () =>
  Promise.all(ISOLATES.map(async (isolate) => (await rig.json<{ minor: string }>('/version', { isolate })).minor));

it('an upgrade and a rollback under load fail no request and lose no event', async () => {
  const client = new WatchClient(rig);
  const stop = new AbortController();
  onTestFinished(() => {
    stop.abort();
    client.close();
  });
  const watch = (await client.open(MAPS, 'fieldSelector=metadata.name!=kube-root-ca.crt')).read();
  const written = ISOLATES.map((): string[] => []);
  const load = Promise.all(ISOLATES.map((isolate) => work(isolate, written[isolate]!, stop.signal)));
  const moreLoad = async () => {
    const before = written.map(({ length }) => length);
    await Promise.race([
      load,
      expect.poll(() => written.every(({ length }, i) => length >= before[i]! + 9)).toBe(true),
    ]);
  };

  await moreLoad();
  expect(await statusOf(rig, MIGRATIONS)).toBe(404);
  await rig.provision({ kubernetesVersion: '1.37' });
  await moreLoad();
  expect(await minors()).toEqual(['37', '37', '37']);
  for (const path of [MIGRATOR_ROLE, MIGRATION_SERVICE]) await expect.poll(() => statusOf(rig, path)).toBe(200);
  const ofNewApi = (await client.open(MIGRATIONS, '')).read();
  expect(ofNewApi.status).toBe(200);

  await rig.provision({ kubernetesVersion: '1.36' });
  await moreLoad();
  expect(await minors()).toEqual(['36', '36', '36']);
  await expect.poll(() => ofNewApi.stream.closed).toBe(true);
  await expect.poll(() => statusOf(rig, MIGRATION_SERVICE)).toBe(404);
  expect(await statusOf(rig, MIGRATIONS)).toBe(404);

  stop.abort();
  await load;
  await expect.poll(() => watch.events.length).toBe(written.flat().length);
  for (const isolate of ISOLATES)
    expect(watch.events.filter((event) => event.includes(` load-${isolate}-`))).toEqual(written[isolate]);
  expect(watch.stream.closed).toBe(false);
});

it.each([
  ['/version', 'v1.37.'],
  ['/apis', 'storagemigration'],
  ['/openapi/v3', 'storagemigration'],
])('an idle isolate serves %s of the new version at once', async (path, mark) => {
  const hasMark = async () => (await (await rig.fetch(path, { isolate: 1 })).text()).includes(mark);
  const change = (kubernetesVersion: string) =>
    rig.json(VERSION_PATH, { method: 'PUT', token: rig.operatorToken, body: { kubernetesVersion }, isolate: 0 });
  expect(await hasMark()).toBe(false);
  await change('1.37');
  expect(await hasMark()).toBe(true);
  await change('1.36');
  expect(await hasMark()).toBe(false);
});
