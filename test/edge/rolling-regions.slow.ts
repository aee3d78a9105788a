/** A group in three regions that mixes a release with the current code, whose followers serve nearby Workers. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RELEASE_0_1_0, RELEASE_0_2_0, RELEASE_0_3_0, RELEASE_0_4_0 } from '../support/release.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, callsDuring, named } from './rig/support/api.ts';
import { expectNothingLost, versionsWith, watchLoad } from './rig/support/rolling.ts';
import { WriteLoad } from './rig/support/write-load.ts';

let rig: Rig;

const POD = { metadata: { generateName: 'p' }, spec: { containers: [{ name: 'c', image: 'i' }] } };

async function servesNearby(): Promise<boolean> {
  const calls = await callsDuring(rig, () => rig.json(`${CORE}/pods`, { method: 'POST', body: POD, isolate: 2 }));
  return calls.some((call) => call.startsWith('proposeif'));
}

describe.each([
  { name: '0.1.0', commit: RELEASE_0_1_0, hasNearbyFollowers: false },
  { name: '0.2.0', commit: RELEASE_0_2_0, hasNearbyFollowers: true },
  { name: '0.3.0', commit: RELEASE_0_3_0, hasNearbyFollowers: true },
  { name: '0.4.0', commit: RELEASE_0_4_0, hasNearbyFollowers: true },
])('with release $name', ({ commit, hasNearbyFollowers }) => {
  beforeAll(async () => {
    const versions = await versionsWith(commit);
    rig = await startRig({ versions, rtt: 100, settings: { controlLoops: 'none' } });
    for (const isolate of [1, 2]) await rig.switchVersion(`worker-${isolate}`, 'current');
    await rig.json(`${CORE}/serviceaccounts`, { method: 'POST', body: named('default') });
  });
  afterAll(() => rig?.stop());

  it('keeps serving through an upgrade and a rollback, and uses followers while all replicas support that', async () => {
    const watches = await watchLoad(rig);
    await using load = new WriteLoad(rig, 'rolling');
    for (const [version, order] of [
      ['current', [1, 3, 2]],
      ['released', [2, 1, 3]],
    ] as const) {
      for (const id of order) {
        await rig.switchVersion(`default/main/${id}`, version);
        await load.progress(20);
        const isSupported = hasNearbyFollowers || (version === 'current' && id === 2);
        await expect.poll(servesNearby, { timeout: 120_000, interval: 1_000 }).toBe(isSupported);
      }
    }
    await expectNothingLost(rig, load, watches, [1, 2, 3]);
  }, 400_000);
});
