/** A group in three regions that mixes the last release with the current code, whose followers serve nearby Workers. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { RELEASE_0_1_0, releaseFolder } from '../support/release.ts';
import { CORE, callsDuring, named } from './api-support.ts';
import { buildBundle } from './bundle.ts';
import { type Rig, startRig } from './rig.ts';
import { expectNothingLost, watchLoad } from './rolling-support.ts';
import { WriteLoad } from './write-load.ts';

let rig: Rig;

beforeAll(async () => {
  const versions = { released: await buildBundle(releaseFolder(RELEASE_0_1_0)), current: await buildBundle() };
  rig = await startRig({ versions, rtt: 100, settings: { controlLoops: 'none' } });
  for (const isolate of [1, 2]) await rig.switchVersion(`worker-${isolate}`, 'current');
  await rig.json(`${CORE}/serviceaccounts`, { method: 'POST', body: named('default') });
});
afterAll(() => rig?.stop());

const POD = { metadata: { generateName: 'p' }, spec: { containers: [{ name: 'c', image: 'i' }] } };

async function servesNearby(): Promise<boolean> {
  const calls = await callsDuring(rig, () => rig.json(`${CORE}/pods`, { method: 'POST', body: POD, isolate: 2 }));
  return calls.some((call) => call.startsWith('proposeif'));
}

it('keeps serving through an upgrade and a rollback, and uses followers only while all run the current code', async () => {
  const watches = await watchLoad(rig);
  await using load = new WriteLoad(rig, 'rolling');
  for (const [version, order] of [
    ['current', [1, 3, 2]],
    ['released', [2, 1, 3]],
  ] as const) {
    for (const id of order) {
      await rig.switchVersion(`default/main/${id}`, version);
      await load.progress(20);
      await expect.poll(servesNearby, { timeout: 120_000, interval: 1_000 }).toBe(version === 'current' && id === 2);
    }
  }
  await expectNothingLost(rig, load, watches, [1, 2, 3]);
}, 400_000);
