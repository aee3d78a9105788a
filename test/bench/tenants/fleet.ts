/** A deployment for the benchmark, driven by the CLI's own client code. */
import { dirname, join } from 'node:path';
import type { ClusterSpec } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { postCluster } from '../../../src/cli/cluster/create.ts';
import { untilSettled } from '../../../src/cli/cluster/wait.ts';
import { Client } from '../../../src/cli/shared/client.ts';
import { clusterPath, systemClient } from '../../../src/cli/shared/management.ts';
import { clusterUrl } from '../../../src/cli/shared/target.ts';
import { writePrivately } from '../../../src/local/files/files.ts';
import { kubeconfig } from '../../../src/local/kubeconfig/kubeconfig.ts';
import { startDeployed, startLocal } from '../workerd.ts';

export const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';

export interface Fleet extends AsyncDisposable {
  data: string;
  pids: number[];
  /** Creates a cluster, gets an administrator's token and writes a ConfigMap with the cluster's name. */
  create(name: string, spec?: ClusterSpec): Promise<Client>;
  /** Returns the file's path. */
  kubeconfigOf(client: Client): string;
}

export async function startFleet(folder: string, local: boolean): Promise<Fleet> {
  const server = await (local ? startLocal : startDeployed)(folder);
  const data = dirname(server.kubeconfig);
  const system = systemClient({ data });
  return {
    data,
    pids: server.pids,
    async create(name, spec) {
      await untilSettled(system, await postCluster(system, name, { replicas: 3, ...spec }), { timeout: 120 });
      const { token } = await system.json<{ token: string }>('POST', clusterPath(name, 'kubeconfig'), {});
      const url = clusterUrl(system.target.server, name);
      const client = new Client({ ...system.target, server: url, authorization: `Bearer ${token}` });
      await client.text('POST', CONFIG_MAPS, { metadata: { name } });
      return client;
    },
    kubeconfigOf({ target }) {
      const file = join(data, 'bench.kubeconfig');
      writePrivately(
        file,
        kubeconfig(target.server, target.authority, { token: target.authorization!.split(' ')[1]! }),
      );
      return file;
    },
    [Symbol.asyncDispose]: () => server.stop(),
  };
}
