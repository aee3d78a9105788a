import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startLocalCluster } from '../support/local-cluster.ts';
import { RELEASE_0_2_0, releaseFolder } from '../support/release.ts';
import { ClusterApi, command, containers, create, workload } from './support.ts';

const CORE = '/api/v1/namespaces/default';
const APPS = '/apis/apps/v1/namespaces/default';
const JOBS = '/apis/batch/v1/namespaces/default/jobs';
const poll = <T>(read: () => Promise<T>) => expect.poll(read, { timeout: 90_000, interval: 500 });

export function testQueuedWork(version: string, commit: string): void {
  test(`work that release ${version} queued runs after an upgrade, under the limit that it stored`, async () => {
    const release = releaseFolder(commit);
    let server = await startLocalCluster(['--replicas', '1'], undefined, release);
    onTestFinished(async () => {
      if (server.child.exitCode === null) await server.stop();
      server.remove();
    });
    const gunwale = (line: string, root?: string) => command(server, line.split(' '), root);
    await gunwale('cluster create a --replicas 1 --simulated-nodes 2 --controller-write-limit 1', release);
    const kubeconfig = join(server.folder, 'a.kubeconfig');
    writeFileSync(kubeconfig, await gunwale('cluster kubeconfig a', release));
    let api = new ClusterApi(kubeconfig);
    const statusOf = async (path: string) => (await api.get(path)).json.status;
    await create(api, `${APPS}/deployments`, workload('web', 90));
    await poll(() => gunwale('cluster get a -o json', release)).toContain('ControllersThrottled');
    await create(api, `${APPS}/statefulsets`, workload('db', 2));
    await create(api, JOBS, {
      metadata: { name: 'task' },
      spec: { template: { spec: { containers, restartPolicy: 'Never' } } },
    });
    await create(api, `${CORE}/services`, {
      metadata: { name: 'web' },
      spec: { selector: { name: 'web' }, ports: [{ port: 80 }] },
    });
    // Since 0.3.0, the limit holds back only the busiest work.
    const holdsAll = commit === RELEASE_0_2_0;
    if (holdsAll) expect((await api.get(`${CORE}/endpoints/web`)).code).toBe(404);

    const { port } = server.run();
    await server.stop();
    server = await startLocalCluster(['--port', String(port)], server.folder);
    api = new ClusterApi(kubeconfig);
    await poll(async () => (await api.get(`${CORE}/endpoints/web`)).code).toBe(200);
    if (holdsAll) expect((await api.get(`${CORE}/pods/db-0`)).code).toBe(404);
    expect((await statusOf(`${APPS}/deployments/web`)).readyReplicas ?? 0).toBeLessThan(90);

    await gunwale('cluster update a --controller-write-limit 5000');
    await poll(() =>
      Promise.all([`${APPS}/deployments/web`, `${APPS}/statefulsets/db`, `${JOBS}/task`].map(statusOf)),
    ).toMatchObject([{ readyReplicas: 90 }, { readyReplicas: 2 }, { succeeded: 1 }]);
  }, 600_000);
}
