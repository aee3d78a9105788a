import { afterAll, beforeAll, expect, it } from 'vitest';
import { valuesOf } from '../e2e/monitoring/series.ts';
import { FIRST_RELEASE } from '../support/release.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { expectNothingLost, lead, versionsWith, watchLoad } from './rig/support/rolling.ts';
import { WriteLoad } from './rig/support/write-load.ts';

let rig: Rig;

beforeAll(async () => {
  const versions = await versionsWith(FIRST_RELEASE);
  rig = await startRig({ versions, legacyConfig: true, isolates: 2, rtt: 20 });
});
afterAll(() => rig?.stop());

it('loses no write and no watch event while replicas are upgraded and rolled back one by one', async () => {
  await rig.switchVersion('worker-1', 'current');
  const watches = await watchLoad(rig);
  await using load = new WriteLoad(rig, 'rolling');
  await load.progress(10);
  for (const version of ['current', 'released']) {
    for (const id of [1, 2, 3]) {
      await rig.switchVersion(`default/main/${id}`, version);
      await load.progress(5);
      // Only the current code reports round trips.
      expect('roundTrips' in (await rig.replicaStatus(id))).toBe(version === 'current');
      const metrics = await (await rig.fetch('/metrics', { isolate: 1 })).text();
      expect(valuesOf(metrics, 'gunwale_raft_replica_up')).toEqual([1, 1, 1]);
      expect(valuesOf(metrics, 'gunwale_raft_term')).toHaveLength(version === 'current' ? id : 3 - id);
      expect(valuesOf(metrics, 'apiserver_storage_objects', '"namespaces"')).toEqual([4]);
      for (const leader of [id, (id % 3) + 1]) {
        await lead(rig, leader);
        await load.progress(8);
      }
    }
  }
  await expectNothingLost(rig, load, watches, [1, 2, 3]);
});
