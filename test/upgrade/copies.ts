/** A copy of a live cluster, its clones and its snapshot, all made by a release. */
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { CLUSTERS_PATH, type ClusterObject } from '../../src/apiserver/tenants/cluster-resource.ts';
import { Client, type RequestError } from '../../src/cli/shared/client.ts';
import { readKubeconfig } from '../../src/cli/shared/kubeconfig.ts';
import { clusterUrl } from '../../src/cli/shared/target.ts';
import { startLocalCluster } from '../support/local-cluster.ts';
import { RELEASE_0_2_0, releaseFolder } from '../support/release.ts';
import { command } from './support.ts';

const OIDC = '--oidc-issuer-url https://127.0.0.1:1 --oidc-client-id a';

export function testCopies(version: string, commit: string): void {
  test(`copies of release ${version} keep their settings and protections through an upgrade and a rollback`, async () => {
    const release = releaseFolder(commit);
    let server = await startLocalCluster(['--replicas', '1'], undefined, release);
    onTestFinished(async () => {
      if (server.child.exitCode === null) await server.stop();
      server.remove();
    });
    const { port, kubeconfig } = server.run();
    const switchTo = async (root?: string): Promise<void> => {
      await server.stop();
      server = await startLocalCluster(['--port', String(port)], server.folder, root);
    };
    const gunwale = (line: string, root?: string): Promise<string> => command(server, line.split(' '), root);
    const system = (): Client => new Client(readKubeconfig(join(server.folder, 'data/operator.kubeconfig')));
    const get = (name: string): Promise<ClusterObject> => system().json('GET', `${CLUSTERS_PATH}/${name}`);
    const pluginsOf = async (name: string): Promise<unknown> => (await get(name)).status?.settings?.admissionPlugins;
    const anonymousStatus = (name: string): Promise<number | undefined> =>
      system()
        .at(clusterUrl(system().target.server, name))
        .withCredentials({})
        .json('GET', '/version')
        .then(
          () => 200,
          ({ status }: RequestError) => status,
        );
    const statuses = (): Promise<unknown> =>
      Promise.all(['default', 'copy', 'clone', 'own', 'target'].map(anonymousStatus));

    await gunwale(
      `cluster create copy --from-kubeconfig ${kubeconfig} --enable-admission-plugins AlwaysPullImages`,
      release,
    );
    await Promise.all(
      [
        'cluster create clone --from copy',
        'cluster create own --from copy --enable-admission-plugins NamespaceExists',
        'cluster create target --offline',
        'snapshot save copy copy.snapshot',
        'quota set --default --clusters 9',
      ].map((line) => gunwale(line, release)),
    );

    // In 0.2.0, a clone's own plugins replaced those of its source.
    const own = commit === RELEASE_0_2_0 ? { enable: ['NamespaceExists'] } : await pluginsOf('own');
    expect(own).toMatchObject({ enable: expect.arrayContaining(['NamespaceExists']) });

    await switchTo();
    await expect.poll(() => pluginsOf('clone'), { timeout: 60_000 }).toMatchObject({ enable: ['AlwaysPullImages'] });
    expect(await statuses()).toEqual([200, 401, 401, 401, 200]);
    await system().json('PATCH', `${CLUSTERS_PATH}/copy`, { spec: { settings: null } });
    await Promise.all([
      gunwale('cluster update copy'),
      gunwale(`cluster update clone ${OIDC} --enable-admission-plugins NamespaceExists`),
      gunwale(`cluster update own ${OIDC}`, release),
      gunwale('snapshot restore target copy.snapshot'),
      gunwale('quota set --default --names dev-*'),
    ]);
    expect(await statuses()).toEqual([200, 401, 401, 401, 401]);
    expect(await pluginsOf('clone')).toMatchObject({ enable: ['AlwaysPullImages', 'NamespaceExists'] });
    expect(await pluginsOf('own')).toMatchObject(own as object);
    expect(await gunwale('quota list')).toMatch(/default +<all> +9 .* dev-\*/);

    await switchTo(release);
    expect(await statuses()).toEqual([200, 401, 401, 401, 401]);
    expect(await gunwale('quota list', release)).toMatch(/default +<all> +9 /);
  }, 600_000);
}
