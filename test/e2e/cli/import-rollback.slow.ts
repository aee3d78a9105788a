/** Release 0.1.0 does not know `offline`, and would call the servers that a copy's objects name. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startLocalCluster } from '../../support/local-cluster.ts';
import { RELEASE_0_1_0, releaseFolder } from '../../support/release.ts';
import { ClusterApi, command } from '../../upgrade/support.ts';

test('release 0.1.0 refuses an offline cluster, its clone and its snapshot, and serves one that is online again', async () => {
  const release = releaseFolder(RELEASE_0_1_0);
  let server = await startLocalCluster([], undefined, release);
  onTestFinished(async () => {
    if (server.child.exitCode === null) await server.stop();
    server.remove();
  });
  const port = String(server.run().port);
  const switchTo = async (root?: string): Promise<void> => {
    await server.stop();
    server = await startLocalCluster(['--port', port], server.folder, root);
  };
  const gunwale = (line: string, root?: string): Promise<string> => command(server, line.split(' '), root);
  await switchTo();
  await gunwale('cluster create copy --offline');
  await Promise.all([
    gunwale('cluster create clone --from copy'),
    gunwale('cluster create online --offline').then(() => gunwale('cluster update online --offline=false')),
    gunwale('snapshot save copy copy.snapshot'),
  ]);
  const apis = await Promise.all(
    ['copy', 'clone', 'online'].map(async (name) => {
      const file = join(server.folder, `${name}.kubeconfig`);
      writeFileSync(file, await gunwale(`cluster kubeconfig ${name}`));
      return new ClusterApi(file);
    }),
  );

  await switchTo(release);
  const answers = await Promise.all(apis.map((api) => api.get('/api/v1/namespaces')));
  const refused = { code: 503, text: expect.stringContaining('stored by a newer version of Gunwale') };
  expect(answers).toMatchObject([refused, refused, { code: 200 }]);
  await expect(gunwale('snapshot restore online copy.snapshot', release)).rejects.toThrow('format version 3');
});
