import { expect, onTestFinished, test } from 'vitest';
import { Api } from '../e2e/api.ts';
import { expectBookmarksToAdvance } from '../e2e/bookmarks.ts';
import { gizmosOf } from '../e2e/fixtures.ts';
import { startRig } from './rig/rig.ts';

test('a quiet watch ends with a bookmark that outlasts compaction, and keeps no replica awake', async () => {
  const rig = await startRig({ settings: { controlLoops: 'none', compactionIntervalSeconds: 1 } });
  onTestFinished(() => rig.stop());
  await rig.configure({ rtt: 20 });
  const api = new Api(rig.kubeconfig);
  await expectBookmarksToAdvance(api, 'timeoutSeconds=7');

  const watch = await api.watch(`${gizmosOf('default')}?allowWatchBookmarks=true`);
  const pending = async (id: number): Promise<object> => (await rig.replicaStatus(id)).pending;
  await expect.poll(() => Promise.all([1, 2, 3].map(pending))).toEqual(Array(3).fill({ timers: 0, calls: 0 }));
  expect(watch.code).toBe(200);
  watch.cut();
});
