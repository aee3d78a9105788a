/** A control plane with real nodes, all in namespaces on this machine. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findKubectl } from '../runner/kubectl.ts';
import { installAddons } from './addons.ts';
import { type ClusterOptions, createCluster } from './cluster.ts';
import { baseImages } from './images.ts';
import { allowBootstrap, joinByAgent, joinByBootstrap, type Kubectl, writeKubeletOverrides } from './join.ts';
import { type Daemon, Machine } from './machine.ts';
import { blockInbound, connect, createNetwork, routeBetween, routeToPods, SERVER_URL } from './network.ts';
import { KUBELETS, type KubeletVersion } from './programs.ts';
import { eventually, run } from './run.ts';
import { type ControlPlane, SERVERS, startRealControllers } from './servers.ts';

export interface TestbedOptions {
  server: keyof typeof SERVERS;
  /** Default: `agent` for the edge rig or a `cluster`, else `bootstrap`. With `none` the machines run only containerd. */
  join?: 'agent' | 'bootstrap' | 'none';
  /** Runs kube-controller-manager and kube-scheduler in place of Gunwale's controllers. */
  realControllers?: boolean;
  /** Default: 1. */
  nodes?: number;
  /** Default: 1.34. */
  kubelet?: KubeletVersion;
  /** More flags for the server. */
  flags?: readonly string[];
  /** More environment for Gunwale's server, such as EDGE_ISOLATE_CLUSTERS. */
  env?: NodeJS.ProcessEnv;
  /** Creates this cluster, which the nodes join in place of `default`. */
  cluster?: ClusterOptions;
  /** More image archives. */
  images?: readonly string[];
  /** A new folder that keeps the logs. Default: a temporary one. */
  out?: string;
}

export interface Testbed extends AsyncDisposable {
  folder: string;
  server: ControlPlane;
  machines: Machine[];
  agents: Daemon[];
  /** Of the nodes that have an agent. */
  kubelets: Daemon[];
  /** Of the nodes' cluster, as `kubectl` is. `server.kubeconfig` is always that of `default`. */
  kubeconfig: string;
  kubectl: Kubectl;
}

const ALLOCATE_RANGES = ['--allocate-node-cidrs', '--cluster-cidr=10.244.0.0/16'];

/** An absolute path. */
export function kubectlProgram(): string {
  const found = findKubectl();
  return execFileSync('sh', ['-c', 'command -v "$1"', 'sh', found], { encoding: 'utf8' }).trim();
}

/** Needs `fetchPrograms` and a new network namespace. Resolves when the nodes and DNS are ready. */
export async function startTestbed(options: TestbedOptions): Promise<Testbed> {
  await using resources = new AsyncDisposableStack();
  const { server: kind, nodes = 1, kubelet = '1.34', flags = [], images = [], cluster } = options;
  const { join: method = kind === 'edge' || cluster ? 'agent' : 'bootstrap', realControllers = kind === 'reference' } =
    options;
  if (cluster && (realControllers || method === 'bootstrap'))
    throw new Error("A created cluster has Gunwale's controllers, and its nodes join by agent.");
  const folder = options.out ?? mkdtempSync(join(tmpdir(), 'gunwale-testbed-'));
  mkdirSync(folder, { recursive: true });
  if (readdirSync(folder).length > 0) throw new Error(`${folder} is not empty.`);
  if (options.out === undefined) resources.defer(() => rmSync(folder, { recursive: true }));
  resources.use(await createNetwork());

  const controllerFlags =
    kind === 'reference' ? [] : [realControllers ? '--control-loops=none' : '--workload-controllers'];
  const server = await SERVERS[kind](folder, [...controllerFlags, ...flags], resources, options.env);
  if (realControllers) {
    const more = method === 'agent' ? ALLOCATE_RANGES : [];
    resources.adopt(await startRealControllers(server, join(folder, 'controllers'), more), (started) => started.stop());
  }
  const kubeconfig = cluster ? await createCluster(server, cluster) : server.kubeconfig;
  const common = [kubectlProgram(), `--kubeconfig=${kubeconfig}`, `--cache-dir=${folder}/cache`] as const;
  const kubectl: Kubectl = (args, input) => run([...common, ...args], { input });

  const archives = [await baseImages(kubelet), ...images];
  const machines = Array.from({ length: nodes }, (_, index) => new Machine(folder, index + 1));
  for (const machine of machines) {
    resources.defer(machine.stop);
    await machine.boot(KUBELETS[kubelet]);
    await connect(machine);
    if (method !== 'agent') await machine.writePodNetwork();
    await writeKubeletOverrides(machine);
  }
  await Promise.all(machines.map((machine) => machine.startContainerd(archives)));

  const agents: Daemon[] = [];
  const kubelets: Daemon[] = [];
  const program = join(KUBELETS[kubelet], 'kubelet');
  if (method === 'agent') await Promise.all(machines.map(blockInbound));
  else await Promise.all([routeToPods(machines), routeBetween(machines)]);
  if (method !== 'none') {
    const ca = await eventually('kube-root-ca.crt', () =>
      kubectl(['get', 'configmap', 'kube-root-ca.crt', '-o', 'jsonpath={.data.ca\\.crt}']),
    );
    for (const machine of machines) {
      if (method === 'agent') {
        const started = await joinByAgent(machine, program, server, cluster?.name);
        agents.push(started.agent);
        kubelets.push(started.kubelet);
      } else await joinByBootstrap(machine, program, ca, await allowBootstrap(kubectl));
    }
    const names = machines.map(({ name }) => `node/${name}`);
    await eventually('Ready nodes', () => kubectl(['wait', '--for=condition=Ready', '--timeout=10s', ...names]));
    if (method === 'agent') {
      for (const machine of machines)
        machine.podRange = await kubectl(['get', 'node', machine.name, '-o', 'jsonpath={.spec.podCIDR}']);
      await routeBetween(machines);
    }
    await installAddons(kubectl, method === 'agent' ? undefined : SERVER_URL);
  }
  const kept = resources.move();
  return {
    folder,
    server,
    machines,
    agents,
    kubelets,
    kubeconfig,
    kubectl,
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  };
}
