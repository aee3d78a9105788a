import { DEFAULTS } from '../../../../src/apiserver/tenants/limits.ts';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { decodeStored } from '../../../../src/machinery/codec/stored.ts';
import { NODES } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { kubelets } from './node-support.ts';
import { items, template } from './support.ts';

// biome-ignore lint/suspicious/noExplicitAny: tests look into objects of every shape
type Pod = any;

const pathOf = ({ metadata }: Pod) => `/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}`;

/** A cluster with stand-ins for real kubelets: they renew leases, start and stop pods, and finish those of Jobs. */
export class LiveCluster {
  readonly cluster: Cluster;
  readonly kubelets: ReturnType<typeof kubelets>;
  /** The nodes whose kubelet is running. */
  readonly nodes = new Set<string>();
  #revision = 0;
  #addresses = 0;
  #seconds = 0;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.kubelets = kubelets(() => cluster);
  }

  setLimit(controllerWritesPerHour: number) {
    Object.assign(this.cluster.connection.config, { limits: { ...DEFAULTS, controllerWritesPerHour } });
  }

  async addNodes(count: number) {
    for (let i = 0; i < count; i++) {
      await this.kubelets.join(`n${i}`);
      const allocatable = { cpu: '16', memory: '64Gi', pods: '110' };
      await this.cluster.api.mergePatch(`${NODES}/n${i}/status`, { status: { allocatable } });
      this.nodes.add(`n${i}`);
    }
  }

  /** A workload with a Service. */
  async deploy(name: string, replicas: number, { namespace = 'default', kind = 'deployments', pod = {} } = {}) {
    const selector = { app: name };
    await this.cluster.api.create(`/apis/apps/v1/namespaces/${namespace}/${kind}`, {
      metadata: { name },
      spec: { replicas, selector: { matchLabels: selector }, template: template(selector, pod) },
    });
    await this.cluster.api.create(`/api/v1/namespaces/${namespace}/services`, {
      metadata: { name },
      spec: { selector, ports: [{ port: 80 }] },
    });
  }

  async cronJobs(count: number, namespace = 'default', pod: JsonObject = {}) {
    const jobTemplate = { spec: { template: template({}, { restartPolicy: 'Never', ...pod }) } };
    for (let i = 0; i < count; i++)
      await this.cluster.api.create(`/apis/batch/v1/namespaces/${namespace}/cronjobs`, {
        metadata: { name: `cron${i}` },
        spec: { schedule: '* * * * *', jobTemplate },
      });
  }

  pods(app: string): Promise<Pod[]> {
    return items(this.cluster, `/api/v1/pods?labelSelector=app=${app}`);
  }

  /** The pods that get a Service's traffic. */
  async serving(service: string): Promise<string[]> {
    const path = `/apis/discovery.k8s.io/v1/endpointslices?labelSelector=kubernetes.io/service-name=${service}`;
    const endpoints = (await items(this.cluster, path)).flatMap((slice) => slice.endpoints ?? []);
    return endpoints.filter(({ conditions }) => conditions.ready).map(({ targetRef }) => targetRef.name);
  }

  report(pod: Pod, ready: boolean, more: JsonObject = {}) {
    const lastTransitionTime = '2026-01-01T00:00:00Z';
    const conditions = [{ type: 'Ready', status: ready ? 'True' : 'False', lastTransitionTime }];
    const status = { phase: 'Running', startTime: lastTransitionTime, conditions, ...more };
    return this.cluster.api.mergePatch(`${pathOf(pod)}/status`, { status });
  }

  /** Each pod takes one step every five seconds. The controllers hibernate every ten. */
  async live(seconds: number) {
    await this.#notify();
    for (const end = this.#seconds + seconds; this.#seconds < end; this.#seconds += 5) {
      if (this.#seconds % 10 === 0) {
        for (const node of this.nodes) await this.kubelets.renew(node);
        this.cluster.evict();
      }
      const query = { prefix: '/registry/pods/', limit: 0, consistency: { type: 'linearizable' } } as const;
      const since = { revision: this.#revision, records: 1e6 };
      const changed: Pod[] = [];
      for (let after: string | undefined = ''; after !== undefined;) {
        const page = await this.cluster.keyspace.list({ ...query, since, after });
        changed.push(...page.records.map((record) => decodeStored(record)));
        this.#revision = page.revision;
        after = page.more ? page.records.at(-1)!.key : undefined;
      }
      for (const pod of changed.filter(({ spec }) => this.nodes.has(spec.nodeName))) {
        await this.#step(pod);
        if (changed.length < 50) await this.#notify();
      }
      await this.#notify();
      await this.cluster.pass(5_000);
    }
  }

  /** The seconds until the condition holds. */
  async until(holds: () => Promise<boolean>, most = 600): Promise<number> {
    await this.#notify();
    for (let seconds = 0; seconds <= most; seconds += 5) {
      if (await holds()) return seconds;
      await this.live(5);
    }
    return Infinity;
  }

  #lastRow = 0;

  /** As the leader does, only after a write that made work. */
  async #notify() {
    const newest = async () => (await this.cluster.keyspace.work(1e6)).at(-1)?.id ?? 0;
    if ((await newest()) > this.#lastRow) await this.cluster.settle();
    this.#lastRow = Math.max(this.#lastRow, await newest());
  }

  async #step(known: Pod) {
    const pod = await this.cluster.find(pathOf(known));
    if (pod === undefined) return;
    const { metadata, spec, status } = pod;
    if (status.phase === 'Running' && (metadata.deletionTimestamp || spec.restartPolicy === 'Never'))
      await this.report(pod, false, { phase: 'Succeeded' });
    else if (metadata.deletionTimestamp) await this.cluster.api.delete(pathOf(pod), { gracePeriodSeconds: 0 });
    else if (status.phase === 'Pending') {
      const ip = `10.1.${++this.#addresses >> 8}.${this.#addresses & 255}`;
      await this.report(pod, true, { podIP: ip, podIPs: [{ ip }] });
    }
  }
}
