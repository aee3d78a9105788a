/** What the latency benchmark times. Each task leaves the cluster as it found it. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { projectFile } from '../../../src/local/project.ts';
import { findHelm } from '../../edge/acceptance/helm.ts';
import { provideKubectl } from '../../runner/kubectl.ts';
import { fetchManifests, manifestPath } from '../../upstream/manifests/cache.ts';
import { provideHelm } from '../tools.ts';
import type { Site } from './sites.ts';

const execute = promisify(execFile);
const TIMEOUT_MS = 120_000;
const [CORE, APPS] = ['/api/v1/namespaces/default', '/apis/apps/v1/namespaces/default'];
const CREATED = [
  `${APPS}/deployments`,
  `${CORE}/services?fieldSelector=metadata.name!=kubernetes`,
  `${CORE}/serviceaccounts?fieldSelector=metadata.name!=default`,
  `${CORE}/secrets`,
];

/** The command lines, for one server. */
export class Tools {
  readonly #site: Site;
  readonly #folder: string;

  constructor(site: Site, folder: string) {
    [this.#site, this.#folder] = [site, folder];
  }

  async #run(name: string, args: string[]): Promise<string> {
    const env = { ...process.env, KUBECONFIG: this.#site.kubeconfig, KUBECACHEDIR: join(this.#folder, 'cache') };
    return (await execute(name, args, { env, cwd: this.#folder, maxBuffer: Infinity })).stdout;
  }

  kubectl(...args: string[]): Promise<string> {
    return this.#run('kubectl', args);
  }

  helm(...args: string[]): Promise<string> {
    return this.#run(findHelm()!, args);
  }

  cluster(...args: string[]): Promise<string> {
    const target = `--kubeconfig=${this.#site.operatorKubeconfig}`;
    return this.#run(process.execPath, [projectFile('src/cli/gunwale.mjs'), 'cluster', ...args, target]);
  }

  async createChart(): Promise<void> {
    if (!existsSync(join(this.#folder, 'web'))) await this.helm('create', 'web');
  }

  /** Waits until no pod is left, so that the next task starts on idle controllers. */
  async removeWorkloads(): Promise<void> {
    await Promise.all(CREATED.map((path) => this.kubectl('delete', '--raw', path)));
    for (const deadline = Date.now() + TIMEOUT_MS; Date.now() < deadline; await sleep(500))
      if ((await this.kubectl('get', 'pods', '--output=name')) === '') return;
    throw new Error('the pods of the last task were not deleted');
  }
}

type Action = (tools: Tools) => Promise<unknown>;

export interface Task {
  title: string;
  /** Downloads what the task needs, once and before any server starts. */
  prepare?: () => Promise<unknown>;
  hasReference: boolean;
  setUp?: Action;
  /** The part that is timed. */
  run: Action;
  cleanUp: Action;
}

const DEMO = 'microservices-demo.yaml';
const workload = { hasReference: true, cleanUp: (tools: Tools) => tools.removeWorkloads() };
const release = (verb: string, values: string): string[] => [verb, 'web', './web', '--wait', `--set=${values}`];

async function provideClients(): Promise<void> {
  provideKubectl();
  await provideHelm();
}

export const TASKS = {
  install: {
    ...workload,
    title: 'helm install --wait',
    prepare: provideClients,
    setUp: (tools) => tools.createChart(),
    run: (tools) => tools.helm(...release('install', 'replicaCount=1')),
  },
  apply: {
    ...workload,
    title: 'kubectl apply, until available',
    prepare() {
      provideKubectl();
      return fetchManifests([DEMO]);
    },
    async run(tools) {
      await tools.kubectl('apply', '--filename', manifestPath(DEMO));
      await untilAvailable(tools);
    },
  },
  rollout: {
    ...workload,
    title: 'helm upgrade --wait, 20 pods',
    prepare: provideClients,
    async setUp(tools) {
      await tools.createChart();
      await tools.helm(...release('install', 'replicaCount=20,image.tag=v1'));
    },
    run: (tools) => tools.helm(...release('upgrade', 'replicaCount=20,image.tag=v2')),
  },
  create: {
    title: 'gunwale cluster create',
    hasReference: false,
    run: (tools) => tools.cluster('create', 'new'),
    cleanUp: (tools) => tools.cluster('delete', 'new'),
  },
  clone: {
    title: 'gunwale cluster create --from',
    hasReference: false,
    setUp: (tools) => tools.cluster('create', 'source'),
    run: (tools) => tools.cluster('create', 'copy', '--from=source'),
    cleanUp: (tools) => Promise.all(['source', 'copy'].map((name) => tools.cluster('delete', name))),
  },
} satisfies Record<string, Task>;

/** Polls one list, because `kubectl wait --all` makes its requests for one Deployment after the other. */
async function untilAvailable(tools: Tools): Promise<void> {
  for (const deadline = Date.now() + TIMEOUT_MS; Date.now() < deadline;) {
    const { items } = JSON.parse(await tools.kubectl('get', '--raw', `${APPS}/deployments`)) as {
      items: { status: { availableReplicas?: number } }[];
    };
    if (items.every(({ status }) => status.availableReplicas)) return;
  }
  throw new Error('the Deployments did not become available');
}
