/** The two control planes, and their outages. */

import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { Processes, type Server } from '../../bench/processes.ts';
import { startReference } from '../../bench/reference.ts';
import { Api, pause } from '../../e2e/api.ts';
import { BINARIES, RELEASE } from '../../reference/release.ts';
import { type StartedCluster, startLocalCluster } from '../../support/local-cluster.ts';
import { freePort } from '../../support/ports.ts';
import { Clock } from './clock.ts';
import { Mirror } from './mirror.ts';
import { GRACE_SECONDS, Nodes } from './nodes.ts';
import type { Side } from './site.ts';
import { startWebhook } from './webhook.ts';

const GRACE = `--node-monitor-grace-period=${GRACE_SECONDS}s`;
const CLIENT = ['--secure-port=0', '--kube-api-qps=300', '--kube-api-burst=600'];
/** With the default of five workers, the slow writes of some seeds would hold up the others. */
const WORKERS = ['deployment-', 'replicaset-', 'statefulset-', 'daemonset-', 'job-', 'rc-'].map(
  (name) => `--concurrent-${name}syncs=40`,
);
const MANAGER = [GRACE, '--node-monitor-period=2s', '--use-service-account-credentials', ...WORKERS];
const SHORT_LEASE = ['--leader-elect-lease-duration=12s', '--leader-elect-renew-deadline=10s'];
const RECONNECT_MS = 2_000;

async function sideOf(name: Side['name'], kubeconfig: string): Promise<Side> {
  const mirror = new Mirror(kubeconfig);
  await mirror.start();
  return { name, api: new Api(kubeconfig), mirror, nodes: new Nodes(kubeconfig, mirror), sites: new Map() };
}

export class Clusters {
  readonly clock = new Clock();
  sides!: readonly [ours: Side, theirs: Side];
  readonly #folder: string;
  readonly #root: string | undefined;
  readonly #launched: Processes[] = [];
  #port = 0;
  #gunwale: StartedCluster | undefined;
  #reference: Server | undefined;

  /** `root` is the checkout that Gunwale runs from. */
  constructor(folder: string, root: string | undefined) {
    this.#folder = folder;
    this.#root = root;
  }

  async start(): Promise<void> {
    mkdirSync(join(this.#folder, 'gunwale'));
    this.#port = await freePort();
    const startTheirs = async (): Promise<void> => {
      this.#reference = await startReference(join(this.#folder, 'reference'), 'certificate', 1);
      this.#startControllers();
    };
    for (const started of await Promise.allSettled([this.#startGunwale(), startTheirs()]))
      if (started.status === 'rejected') throw started.reason;
    const ours = await sideOf('gunwale', this.#gunwale!.run().kubeconfig);
    this.sides = [ours, await sideOf('reference', this.#reference!.kubeconfig)];
    await startWebhook(this.sides);
    await this.clock.start(this.sides);
  }

  /** Kills Gunwale. The reference's API server is frozen, and its controllers end, as when they lose their leases. */
  async interrupt(downMs: number): Promise<void> {
    for (const { nodes } of this.sides) nodes.cutOff();
    const { child, run } = this.#gunwale!;
    const exited = once(child, 'exit');
    for (const pid of [child.pid!, ...Object.values(run().processes)]) process.kill(pid, 'SIGKILL');
    await Promise.all([exited, ...this.#launched.map((processes) => processes.stop())]);
    const apiServer = this.#reference!.pids.at(-1)!;
    process.kill(apiServer, 'SIGSTOP');
    await pause(downMs);
    process.kill(apiServer, 'SIGCONT');
    // A restart may reset backoff, so retries are not counted until the controllers are back.
    const markSites = (time: number): void => {
      for (const { sites } of this.sides) for (const site of sites.values()) site.lastWrite = time;
    };
    const marking = setInterval(() => markSites(Date.now()), 1_000);
    this.#startControllers();
    const [ours, theirs] = this.sides;
    await Promise.all([
      this.#startGunwale().then(() => ours.nodes.reconnect(RECONNECT_MS)),
      theirs.nodes.reconnect(RECONNECT_MS),
    ]);
    await this.clock.wait(4);
    clearInterval(marking);
  }

  /** Starts a real kube-controller-manager against Gunwale. */
  takeOver(): Processes {
    return this.#launch('kube-controller-manager', this.#gunwale!.run().kubeconfig, SHORT_LEASE);
  }

  async stop(): Promise<void> {
    await Promise.all([this.#gunwale, this.#reference, ...this.#launched].map((one) => one?.stop()));
  }

  async #startGunwale(): Promise<void> {
    this.#gunwale = undefined;
    const version = `--kubernetes-version=${RELEASE}`;
    const flags = ['--workload-controllers', '--replicas=1', `--port=${this.#port}`, version, GRACE];
    this.#gunwale = await startLocalCluster(flags, join(this.#folder, 'gunwale'), this.#root);
  }

  #startControllers(): void {
    this.#launch('kube-controller-manager', this.#reference!.kubeconfig, ['--leader-elect=false', ...MANAGER]);
    this.#launch('kube-scheduler', this.#reference!.kubeconfig, ['--leader-elect=false']);
  }

  #launch(program: string, kubeconfig: string, args: readonly string[]): Processes {
    const folder = join(this.#folder, `${program}-${this.#launched.length}`);
    mkdirSync(folder);
    const processes = new Processes(folder);
    processes.start(join(BINARIES, program), [`--kubeconfig=${kubeconfig}`, ...CLIENT, ...args]);
    this.#launched.push(processes);
    return processes;
  }
}
