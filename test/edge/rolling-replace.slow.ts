// A group that mixes release 0.1.0, whose replicas send no group tag and store no group, with the current code.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { CLUSTERS_PATH } from '../../src/apiserver/tenants/cluster-resource.ts';
import { VERSION_PATH } from '../../src/apiserver/tenants/management.ts';
import { decodeResponse } from '../../src/protocol/wire/messages.ts';
import { RELEASE_0_1_0 } from '../support/release.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { expectNothingLost, lead, storedNames, versionsWith, watchLoad } from './rig/support/rolling.ts';
import { createCluster, systemOf } from './rig/support/tenants.ts';
import { CONFIG_MAPS, WriteLoad } from './rig/support/write-load.ts';

type Version = 'released' | 'current';

const ISOLATE: Record<Version, number> = { released: 0, current: 1 };
let rig: Rig;

beforeAll(async () => {
  const versions = await versionsWith(RELEASE_0_1_0);
  // In one region, so that leadership stays where the test puts it.
  rig = await startRig({ versions, isolates: 2, rtt: 20, placement: { replicas: 3, locations: ['wnam'] } });
  await rig.switchVersion(`worker-${ISOLATE.current}`, 'current');
});
afterAll(() => rig?.stop());

async function versionOf(id: number): Promise<Version> {
  return decodeResponse(await rig.callReplica(id, 'peekstanding')).status === 'malformed' ? 'released' : 'current';
}

it('loses no write and no watch event while replicas are upgraded, replaced and rolled back', async () => {
  const watches = await watchLoad(rig);
  await using load = new WriteLoad(rig, 'rolling');
  const run = async (id: number, version: Version): Promise<void> => {
    await rig.switchVersion(`default/main/${id}`, version);
    await load.progress(5);
    expect(await versionOf(id)).toBe(version);
  };
  const leadWith = async (...ids: number[]): Promise<void> => {
    for (const id of ids) {
      await lead(rig, id);
      await load.progress(5);
    }
  };
  const replace = async (old: number, id: number, versions: { worker: Version; successor: Version }): Promise<void> => {
    await rig.switchVersion(`default/main/${id}`, versions.successor);
    const options = { body: { replace: old }, isolate: ISOLATE[versions.worker] };
    await expect.poll(() => rig.json('/gunwale/shards/main/replicas', options)).toMatchObject({ done: true, id });
    expect(await versionOf(id)).toBe(versions.successor);
    await leadWith(id);
  };

  await load.progress(10);
  await run(1, 'current');
  await leadWith(2, 1);
  await replace(2, 5, { worker: 'current', successor: 'released' });
  await replace(3, 6, { worker: 'released', successor: 'current' });
  await run(5, 'current');
  await leadWith(5, 1);
  // This one stores its group, which the release must be able to ignore.
  await replace(1, 7, { worker: 'current', successor: 'current' });
  for (const id of [7, 5, 6]) {
    await run(id, 'released');
    await leadWith(6, id);
  }
  await run(7, 'current');
  await leadWith(7);
  await expectNothingLost(rig, load, watches, [5, 6, 7]);

  const stored = await storedNames(rig, ISOLATE.current);
  await rig.redeploy();
  for (const isolate of Object.values(ISOLATE)) await expect.poll(() => storedNames(rig, isolate)).toEqual(stored);
});

it('creates a cluster that both versions of the Worker serve', async () => {
  // Current code founds `system` only once its Telemetry object can keep the record of that, which the release's cannot.
  await systemOf(rig).json(CLUSTERS_PATH, { isolate: ISOLATE.released });
  const cluster = await createCluster(rig, 'mixed');
  for (const [name, isolate] of Object.entries(ISOLATE)) {
    const created = await cluster.json(CONFIG_MAPS, { body: { metadata: { name } }, isolate });
    expect(await cluster.json(`${CONFIG_MAPS}/${name}`, { isolate: 1 - isolate })).toEqual(created);
  }
});

it('serves a 1.37 cluster only through the current Worker, whatever its replicas run, until a rollback', async () => {
  await rig.switchVersion('default/main/5', 'released');
  const change = (kubernetesVersion: string) =>
    rig.json(VERSION_PATH, {
      method: 'PUT',
      body: { kubernetesVersion },
      token: rig.operatorToken,
      isolate: ISOLATE.current,
    });
  const write = async (name: string, worker: Version): Promise<number> => {
    const response = await rig.fetch(CONFIG_MAPS, { body: { metadata: { name } }, isolate: ISOLATE[worker] });
    await response.arrayBuffer();
    return response.status;
  };
  expect(await write('before', 'released')).toBe(201);
  await change('1.37');
  // The first write only tells the older isolate that the settings have changed.
  expect([await write('refused', 'released'), await write('refused', 'released')]).toEqual([429, 503]);
  expect(await write('served', 'current')).toBe(201);
  expect(await rig.json('/version', { isolate: ISOLATE.current })).toMatchObject({ minor: '37' });
  await change('1.36');
  // An older isolate keeps the settings that it has refused for as long as it lives.
  expect(await write('cached', 'released')).toBe(503);
  await rig.redeploy();
  await expect.poll(() => rig.json('/version', { isolate: ISOLATE.released })).toMatchObject({ minor: '36' });
  expect([await write('again', 'released'), await write('still', 'current')]).toEqual([201, 201]);
});
