/** A local server with container nodes, for programs that run outside vitest. */
import { mkdirSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { listen } from '../e2e/cli/run.ts';
import { GUNWALE, type Kubectl } from '../node/join.ts';
import { run } from '../node/run.ts';
import { ServerProcess } from '../node/server-process.ts';
import { kubectlProgram } from '../node/testbed.ts';
import { RELEASE } from '../reference/release.ts';
import { imageWith } from './node-image.ts';
import { withPodman } from './podman.ts';
import { registryOf } from './registry.ts';

export interface ContainerCluster extends AsyncDisposable {
  kubeconfig: string;
  kubectl: Kubectl;
}

/** Two nodes with the kubelet of the release under test, and these image archives. They can pull those of `pullable`. */
export async function startContainerCluster(
  folder: string,
  flags: readonly string[],
  images: readonly string[],
  pullable: string,
): Promise<ContainerCluster> {
  mkdirSync(folder, { recursive: true });
  const data = `--data=${join(folder, 'data')}`;
  const registry = createServer(await registryOf(pullable, join(folder, 'registry'))).unref();
  const mirror = `--node-registry=registry.k8s.io=http://127.0.0.1:${await listen(registry)}`;
  const nodes = ['--nodes=2', '--node-engine=podman', `--node-image=${imageWith(RELEASE)}`, mirror];
  const args = [GUNWALE[1]!, 'start', data, `--kubernetes-version=${RELEASE}`, ...nodes, ...flags];
  const server = new ServerProcess(args, join(folder, 'server.log'), withPodman());
  await server.start();
  const gunwale = (...command: string[]) => run([...GUNWALE, ...command, data], { env: withPodman() });
  await gunwale('image', 'load', '--node-engine=podman', ...images);
  const kubeconfig = join(folder, 'data/kubeconfig');
  return {
    kubeconfig,
    kubectl: (args, input) =>
      run([kubectlProgram(), `--kubeconfig=${kubeconfig}`, `--cache-dir=${folder}/cache`, ...args], { input }),
    async [Symbol.asyncDispose]() {
      await gunwale('cluster', 'update', 'default', '--nodes=0').finally(() => server.stop());
    },
  };
}
