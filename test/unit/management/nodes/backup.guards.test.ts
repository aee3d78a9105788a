import { expect, test } from 'vitest';
import { rootKeysByFingerprint } from '../../../../src/cli/backup/keys.ts';
import { restoreCluster } from '../../../../src/cli/backup/restore.ts';
import { Site } from '../backup/support.ts';
import { CLUSTERS } from '../lifecycle/support.ts';
import { MockHost, statusesOf, withNodes } from './support.ts';

test('a restored backup revives the nodes of a valid host, and not those of a revoked one', async () => {
  const m = await withNodes();
  await m.create('team', { nodes: 1 });
  const node = await (await MockHost.create(m, 'build', { clusters: ['team'] })).startNode('team');
  const site = Site.of(m.deployment);
  const [backup, keys] = [await site.save(), await rootKeysByFingerprint([site.rootKey])];
  // The controller does not run.
  const afterRestore = async () => {
    // A restore takes its revisions from the clock.
    m.elapsedMs += 1_000;
    await site.lose('team');
    await restoreCluster(site.operator, backup, 'team', keys);
    return statusesOf(m, 'team', node);
  };
  expect(await afterRestore()).toEqual([200]);
  await m.call('DELETE', `${CLUSTERS}/system/credentials?user=gunwale:node-host:build`);
  expect(await afterRestore()).toEqual([401]);
});
