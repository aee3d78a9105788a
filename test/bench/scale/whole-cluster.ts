/** A cluster with the built-in controllers and its kubelets' traffic: steady, in a rollout, losing nodes and in a deploy. */

import { setTimeout as sleep } from 'node:timers/promises';
import { at, condition, objects } from '../../../src/machinery/api/fields.ts';
import type { KubeObject } from '../../../src/machinery/api/object.ts';
import type { Rig } from '../../edge/rig/rig.ts';
import { createCluster, openCluster, type RigCluster, updateCluster } from '../../edge/rig/support/tenants.ts';
import { ensureFilled, markSpent } from './cluster.ts';
import { Kubelet, nodeName, nodeToken } from './kubelet.ts';
import { appCount, appOf, type Population, podSpec, populate, REPLICAS, until } from './population.ts';
import { failures, printMemory, printP99, printTime, REQUEST_TARGET_MS } from './report.ts';
import { RoleMeter } from './roles.ts';
import { type Caller, inBackground, Traffic } from './traffic.ts';

export const PHASES = ['steady', 'rollout', 'deploy', 'loss'] as const;

export interface ClusterOptions extends Population {
  speed: number;
  opening: number;
  seconds: number;
  isolates: number;
  rtt: number;
  shard?: string;
  phases: (typeof PHASES)[number][];
  fillOnly?: boolean;
}

const NAME = 'large';
/** Those that docs/performance.md gives for a cluster of this size. */
const LIMITS = { storage: '4Gi', requestsPerSecond: 2_000, watches: 50_000, controllerWritesPerHour: 2_000_000 };
const GRACE_SECONDS = 50;
const POD_STARTS = 'pod starts';
const POD_TARGET_MS = 5_000;
const RECOVERY_TARGET_MS = 300_000;
const PROBE_MS = 3_000;
const PROGRESS_MS = 60_000;
const ROLLED_APPS = 5;
const LOST_SHARE = 0.1;
/** For the requests that a memory sample has held up. */
const SETTLE_MS = 5_000;

function specOf({ nodes, shard }: ClusterOptions): object {
  const tokens = Array.from({ length: nodes }, (_, i) => `${nodeToken(i)},system:node:${nodeName(i)},,system:nodes`);
  const settings = {
    workloadControllers: true,
    clusterCIDR: '10.128.0.0/9',
    serviceClusterIPRange: '10.0.0.0/16',
    staticTokens: tokens.join('\n'),
    nodeMonitorGracePeriodSeconds: 86_400,
  };
  return { settings, limits: LIMITS, shards: shard?.split(',') };
}

class Run {
  readonly #rig: Rig;
  readonly #cluster: RigCluster;
  readonly #traffic: Traffic;
  readonly #options: ClusterOptions;
  readonly #kubelets: Kubelet[];
  readonly #stop = new AbortController();
  readonly #user: Caller;
  /** By name, when each probe pod that does not run yet was requested. */
  readonly #probes = new Map<string, number>();
  readonly #peaks: Record<string, number> = {};
  #lost: Kubelet[] = [];

  constructor(rig: Rig, cluster: RigCluster, traffic: Traffic, options: ClusterOptions) {
    [this.#rig, this.#cluster, this.#traffic, this.#options] = [rig, cluster, traffic, options];
    this.#user = { token: cluster.token, isolate: 0, signal: this.#stop.signal };
    this.#kubelets = Array.from(
      { length: options.nodes },
      (_, i) => new Kubelet(traffic, i, i % options.isolates, (pod) => this.#endProbe(pod)),
    );
  }

  stop(): void {
    this.#stop.abort();
    for (const kubelet of this.#kubelets) kubelet.stop();
  }

  /** The change of settings has the controllers check every object, as a restart of kube-controller-manager does. */
  async start(): Promise<void> {
    const { speed, rtt } = this.#options;
    // The first node made the templates, and may have been silent since for longer than the new grace period.
    await this.#kubelets[0]!.renewLease();
    await updateCluster(this.#rig, NAME, {
      settings: { nodeMonitorGracePeriodSeconds: Math.ceil(GRACE_SECONDS / speed) },
    });
    for (const kubelet of this.#kubelets) kubelet.start();
    await this.#untilRunning();
    await this.#untilWatching();
    this.#probe();
    await until('a new pod runs', () => this.#probes.size === 0);
    await this.#rig.configure({ rtt });
  }

  steady(): Promise<void> {
    return this.#probing(sleep(this.#options.seconds * 1000));
  }

  async rollout(): Promise<void> {
    const image = `example.com/app:${Date.now()}`;
    const patch = { spec: { template: { spec: { containers: [{ name: 'app', image }] } } } };
    const roll = async (index: number): Promise<void> => {
      const { name, namespace } = appOf(index, this.#options);
      const path = `/apis/apps/v1/namespaces/${namespace}/deployments/${name}`;
      const { generation } = (await this.#traffic.call(this.#user, 'PATCH', path, patch))!.metadata;
      await until(`${name} is rolled out`, async () => {
        const status = (await this.#traffic.call(this.#user, 'GET', path))!.status;
        const counts = ['replicas', 'updatedReplicas', 'availableReplicas'].map((field) => at(status, field));
        return at(status, 'observedGeneration') === generation && counts.every((count) => count === REPLICAS);
      });
    };
    const rollAll = async (): Promise<void> => {
      for (let i = 0; i < Math.min(ROLLED_APPS * 10, appCount(this.#options)); i += 10) await roll(i);
    };
    await this.#probing(rollAll());
  }

  async deploy(): Promise<void> {
    const startedAt = performance.now();
    await this.#rig.redeploy();
    console.log(`Requests waited ${Math.round(performance.now() - startedAt)} ms for the rig to restart its runtime`);
    await this.#probing(this.#untilWatching());
  }

  async loss(): Promise<void> {
    this.#lost = this.#kubelets.splice(-Math.ceil(this.#kubelets.length * LOST_SHARE));
    for (const kubelet of this.#lost) kubelet.stop();
    for (const { name } of this.#lost)
      await until(`${name} is not ready`, async () => {
        const node = await this.#traffic.call(this.#user, 'GET', `/api/v1/nodes/${name}`);
        return (
          condition(at(node, 'status', 'conditions'), 'Ready')?.status === 'Unknown' &&
          objects(at(node, 'spec', 'taints')).length > 0
        );
      });
  }

  /** Evictions take ten seconds a node, as upstream. So the Nodes are deleted instead, as by a cloud's node controller. */
  async recovery(): Promise<void> {
    markSpent(this.#rig);
    const [startedAt, missing] = [performance.now(), appCount(this.#options) * REPLICAS - this.#running];
    await Promise.all(this.#lost.map(({ name }) => this.#traffic.call(this.#user, 'DELETE', `/api/v1/nodes/${name}`)));
    const detail = `${missing} pods of ${this.#lost.length} nodes`;
    const report = (): void =>
      printTime('all lost pods run', performance.now() - startedAt, RECOVERY_TARGET_MS, detail);
    await this.#probing(this.#untilRunning().then(report));
  }

  async measure(phase: 'start' | 'recovery' | (typeof PHASES)[number]): Promise<void> {
    const { latencies, counts, watches } = this.#traffic;
    console.log(`\n== ${phase}`);
    const meter = await RoleMeter.start(this.#rig, this.#cluster.uid);
    latencies.clear();
    counts.clear();
    const progress = (): void =>
      console.log(
        [
          `${watches.open} open watches`,
          `${this.#running} running pods`,
          ...[...counts].map(([name, count]) => `${count} ${name}`),
        ].join(', '),
      );
    const timer = setInterval(progress, PROGRESS_MS);
    await this[phase]().finally(() => clearInterval(timer));
    for (const [kind, times] of latencies)
      printP99(kind, times, kind === POD_STARTS ? POD_TARGET_MS : REQUEST_TARGET_MS);
    progress();
    await meter.print();
    for (const { name, wasTainted } of this.#kubelets) if (wasTainted) failures.push(`the healthy ${name} was tainted`);
    for (const [name, bytes] of Object.entries(await this.#rig.liveMemory()))
      this.#peaks[name] = Math.max(bytes, this.#peaks[name] ?? 0);
    printMemory(this.#peaks);
    await sleep(SETTLE_MS);
  }

  get #running(): number {
    const isRunning = (pod: KubeObject): boolean =>
      pod.metadata.ownerReferences !== undefined && at(pod, 'status', 'phase') === 'Running';
    return this.#kubelets.reduce((sum, { pods }) => sum + [...pods.values()].filter(isRunning).length, 0);
  }

  #untilRunning(): Promise<void> {
    return until('all pods run', () => this.#running === appCount(this.#options) * REPLICAS);
  }

  #untilWatching(): Promise<void> {
    const { watches } = this.#traffic;
    return until('all watches are open', () => watches.open === watches.wanted, 20);
  }

  /** Starts single pods during `work`, and waits for the last of them. */
  async #probing(work: Promise<unknown>): Promise<void> {
    const timer = setInterval(() => this.#probe(), PROBE_MS);
    this.#probe();
    await work.finally(() => clearInterval(timer));
    await until('the new pods run', () => this.#probes.size === 0, 100);
  }

  #probe(): void {
    const name = `probe-${Date.now()}`;
    this.#probes.set(name, performance.now());
    inBackground(
      this.#user,
      this.#traffic.call(this.#user, 'POST', '/api/v1/namespaces/ns-0/pods', { metadata: { name }, spec: podSpec() }),
    );
  }

  #endProbe({ metadata: { name = '' } }: KubeObject): void {
    const startedAt = this.#probes.get(name);
    if (startedAt === undefined) return;
    this.#probes.delete(name);
    this.#traffic.time(POD_STARTS, startedAt);
  }
}

export async function measureCluster(rig: Rig, options: ClusterOptions): Promise<void> {
  const { pods, nodes, namespaces, mounting, shard = '' } = options;
  await using resources = new AsyncDisposableStack();
  const traffic = resources.adopt(new Traffic(rig, NAME, options), (one) => one.close());
  await ensureFilled(rig, { pods, nodes, namespaces, mounting, shard }, async () =>
    populate(rig, await createCluster(rig, NAME, specOf(options)), traffic, options),
  );
  if (options.fillOnly) return;
  const run = resources.adopt(new Run(rig, await openCluster(rig, NAME), traffic, options), (one) => one.stop());
  console.log(`The kubelets run at ${options.speed} of their real rates`);
  for (const phase of ['start', ...options.phases] as const) {
    await run.measure(phase);
    if (phase === 'loss') await run.measure('recovery');
  }
}
