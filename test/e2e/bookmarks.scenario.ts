import { test } from 'vitest';
import { startLocalCluster } from '../support/local-cluster.ts';
import { Api } from './api.ts';
import { expectBookmarksToAdvance } from './bookmarks.ts';

test.concurrent.for([
  ['--shards=1', 'timeoutSeconds=7'],
  ['--shards=2 --min-request-timeout=6', ''],
] as const)('with %s, a quiet watch ends with a bookmark that outlasts compaction', async ([flags, query], context) => {
  const cluster = await startLocalCluster([
    ...flags.split(' '),
    '--control-loops=none',
    '--etcd-compaction-interval=1s',
  ]);
  context.onTestFinished(async () => {
    await cluster.stop();
    cluster.remove();
  });
  await expectBookmarksToAdvance(new Api(cluster.run().kubeconfig), query);
});
