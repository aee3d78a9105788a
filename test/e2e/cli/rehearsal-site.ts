/**
 * A seed's share of a cluster: a pool of nodes, a namespace, and another that takes room. Schedulers break ties at random,
 * so only one workload of a site has requests, and none competes with another for a place.
 */
import { type Client, RequestError } from '../../../src/cli/shared/client.ts';
import { Random } from '../../faults/random.ts';
import type { Tree } from '../api.ts';

export const POOL_SIZE = 4;
export const GATE = 'example.com/balanced';
const ZONE = 'topology.kubernetes.io/zone';
const HOSTNAME = 'kubernetes.io/hostname';
const WORKLOADS = [
  'deployments/sized',
  'deployments/apart',
  'deployments/port',
  'deployments/pinned',
  'deployments/gated',
  'statefulsets/zonal',
  'statefulsets/local',
  'daemonsets/agent',
];

export const listOf = async (client: Client, path: string): Promise<Tree[]> =>
  (await client.json<Tree>('GET', path)).items;

export interface Change {
  name: string;
  /** Returns the status of each request. */
  apply(client: Client): Promise<number[]>;
}

const statusOf = (request: Promise<unknown>): Promise<number> =>
  request.then(
    () => 200,
    (error) => (error instanceof RequestError && error.status) || Promise.reject(error),
  );

export class Site {
  readonly namespace: string;
  readonly #nodes: string[];
  readonly #random: Random;

  constructor(seed: number, index: number) {
    this.namespace = `seed-${seed}`;
    this.#nodes = Array.from({ length: POOL_SIZE }, (_, i) => `fake-${index * POOL_SIZE + i}`);
    this.#random = new Random(seed);
  }

  get #apps(): string {
    return `/apis/apps/v1/namespaces/${this.namespace}`;
  }

  async build(client: Client): Promise<void> {
    const [random, pool, other] = [this.#random, this.namespace, `other-${this.namespace}`];
    for (const name of [pool, other]) await client.json('POST', '/api/v1/namespaces', { metadata: { name } });
    for (const [index, nodeName] of this.#nodes.entries()) {
      const labels = { pool, [ZONE]: `${pool}-${Math.min(index, 2)}` };
      const taints = index === 3 && random.below(2) === 0 ? [{ key: 'reserved', effect: 'NoSchedule' }] : [];
      await client.json('PATCH', `/api/v1/nodes/${nodeName}`, { metadata: { labels }, spec: { taints } });
      const ballast = this.#workload(nodeName, {}, { nodeName, ...this.#sized(random.below(12)) });
      await client.json('POST', `/apis/apps/v1/namespaces/${other}/deployments`, ballast);
    }
    for (let index = 0; index < 3; index++) {
      const csi = { driver: 'example.com', volumeHandle: `${pool}-${index}` };
      await this.#volume(client, 'zonal', index, { csi }, ZONE, `${pool}-${random.below(3)}`);
      await this.#volume(client, 'local', index, { local: { path: '/data' } }, HOSTNAME, this.#nodes[random.below(3)]!);
    }
  }

  /** After the other namespace's pods have taken their room. */
  async deploy(client: Client): Promise<void> {
    const selector = (app: string) => ({ matchLabels: { app } });
    const apart = {
      requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: HOSTNAME, labelSelector: selector('apart') }],
    };
    const claim = {
      metadata: { name: 'data' },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
    };
    const mounted = { containers: [{ name: 'c', image: 'db', volumeMounts: [{ name: 'data', mountPath: '/data' }] }] };
    const specs: Record<string, [spec: object, pod: object]> = {
      sized: [{ strategy: { type: 'Recreate' } }, { ...this.#sized(4), priorityClassName: 'normal' }],
      apart: [{}, { affinity: { podAntiAffinity: apart } }],
      port: [{}, { containers: [{ name: 'c', image: 'app', ports: [{ containerPort: 80, hostPort: 80 }] }] }],
      pinned: [{}, { nodeName: this.#random.pick(this.#nodes) }],
      gated: [{}, { readinessGates: [{ conditionType: GATE }] }],
      zonal: [{ volumeClaimTemplates: [claim] }, mounted],
      local: [{ volumeClaimTemplates: [claim] }, mounted],
      agent: [{ replicas: undefined }, {}],
    };
    for (const [resource, name = ''] of WORKLOADS.map((path) => path.split('/'))) {
      const [spec, pod] = specs[name]!;
      await client.json(
        'POST',
        `${this.#apps}/${resource}`,
        this.#workload(name, { replicas: 2 + this.#random.below(2), ...spec }, pod),
      );
    }
    const budget = { metadata: { name: 'gated' }, spec: { selector: selector('gated'), maxUnavailable: 1 } };
    await client.json('POST', `/apis/policy/v1/namespaces/${this.namespace}/poddisruptionbudgets`, budget);
  }

  nextChange(): Change {
    const random = this.#random;
    const [path, node] = [random.pick([...WORKLOADS, WORKLOADS[0]!]), random.pick(this.#nodes)];
    const send = (verb: string, method: string, to: string, body?: object): Change => ({
      name: `${verb} ${to}`,
      apply: async (client) => [await statusOf(client.json(method, `${this.#apps}/${to}`, body))],
    });
    const metadata = { annotations: { version: String(random.next()) } };
    return random.weighted([
      [3, { name: `drain ${node}`, apply: (client: Client) => this.#drain(client, node) }],
      [2, send('scale', 'PATCH', `${path}/scale`, { spec: { replicas: random.below(9) } })],
      [3, send('upgrade', 'PATCH', path, { spec: { template: { metadata } } })],
      [2, send('upgrade', 'PATCH', WORKLOADS[0]!, { spec: { template: { spec: this.#sized(4 + random.below(10)) } } })],
      [1, send('delete', 'DELETE', path)],
    ]);
  }

  /** One attempt for each pod of the namespace. */
  async #drain(client: Client, node: string): Promise<number[]> {
    const pods = `/api/v1/namespaces/${this.namespace}/pods`;
    await client.json('PATCH', `/api/v1/nodes/${node}`, { spec: { unschedulable: true } });
    // kube-scheduler learns of the cordon through a watch of its own.
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    const statuses: number[] = [];
    for (const {
      metadata: { name },
    } of await listOf(client, `${pods}?fieldSelector=spec.nodeName=${node}&labelSelector=app!=agent`))
      statuses.push(
        await statusOf(
          client.json('POST', `${pods}/${name}/eviction`, {
            apiVersion: 'policy/v1',
            kind: 'Eviction',
            metadata: { name },
          }),
        ),
      );
    return statuses;
  }

  #sized(cpu: number): object {
    return { containers: [{ name: 'c', image: 'app', resources: { requests: { cpu: String(cpu) } } }] };
  }

  #workload(name: string, spec: object, pod: object): object {
    const labels = { app: name };
    const template = {
      metadata: { labels },
      spec: { nodeSelector: { pool: this.namespace }, containers: [{ name: 'c', image: 'app' }], ...pod },
    };
    return { metadata: { name }, spec: { selector: { matchLabels: labels }, template, ...spec } };
  }

  #volume(client: Client, set: string, index: number, source: object, key: string, value: string): Promise<unknown> {
    const { namespace } = this;
    const nodeAffinity = {
      required: { nodeSelectorTerms: [{ matchExpressions: [{ key, operator: 'In', values: [value] }] }] },
    };
    const claimRef = { namespace, name: `data-${set}-${index}` };
    const annotations = set === 'zonal' ? { 'pv.kubernetes.io/provisioned-by': 'example.com' } : {};
    const spec = { ...source, nodeAffinity, claimRef, accessModes: ['ReadWriteOnce'], capacity: { storage: '1Gi' } };
    return client.json('POST', '/api/v1/persistentvolumes', {
      metadata: { name: `${namespace}-${set}-${index}`, annotations },
      spec,
    });
  }
}
