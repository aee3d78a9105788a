import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { CLUSTERS_PATH } from '../../src/apiserver/tenants/cluster-resource.ts';
import { until } from '../e2e/api.ts';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';
import { RELEASE_0_1_0, RELEASE_0_4_0, releaseFolder } from '../support/release.ts';
import { ClusterApi, crash, dump, populate, replaceReplica, votersOf } from './support.ts';

const FLAGS = ['--processes', '3', '--control-loops', 'none'];

function erase({ folder }: StartedCluster, role: string): void {
  const disk = join(folder, 'data', role);
  for (const name of readdirSync(disk)) rmSync(join(disk, name), { recursive: true });
}

test.each([
  ['0.1.0', RELEASE_0_1_0],
  ['0.4.0', RELEASE_0_4_0],
])('finds system and default when %s repaired two lost disks, and the third is lost too', async (_, commit) => {
  let server = await startLocalCluster(FLAGS, undefined, releaseFolder(commit));
  onTestFinished(async () => {
    await server.stop();
    server.remove();
  });
  const { kubeconfig, port } = server.run();
  const connect = (): [ClusterApi, ClusterApi] => [
    new ClusterApi(kubeconfig),
    new ClusterApi(join(server.folder, 'data/operator.kubeconfig')),
  ];
  let [api, system] = connect();
  const clusterUids = async (): Promise<string[]> =>
    (await system.get(CLUSTERS_PATH)).json.items.map((item: { metadata: { uid: string } }) => item.metadata.uid);
  await populate(api);
  await until(async () => (await clusterUids()).length === 2, 'the Cluster objects');
  const [objects, uids] = [await dump(api), await clusterUids()];
  for (const id of [1, 2]) {
    const role = `replica-${id}`;
    const pid = server.run().processes[role]!;
    process.kill(pid, 'SIGSTOP');
    erase(server, role);
    process.kill(pid, 'SIGKILL');
    await Promise.all([api, system].map((each) => replaceReplica(each, 'main', id)));
  }
  await crash(server);
  erase(server, 'replica-3');

  server = await startLocalCluster([...FLAGS, '--port', String(port)], server.folder);
  [api, system] = connect();
  expect(await dump(api)).toEqual(objects);
  expect(await clusterUids()).toEqual(uids);
  for (const each of [api, system]) {
    await replaceReplica(each, 'main', 3);
    expect(await votersOf(each, 'main')).toEqual([4, 5, 6]);
  }
});
