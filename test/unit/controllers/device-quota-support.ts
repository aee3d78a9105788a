import { FOR_POD } from '../../../src/machinery/api/extended-resource-claims.ts';
import type { Tree } from '../../e2e/api.ts';
import { NS, PODS } from './objects.ts';
import type { Cluster } from './support.ts';
import { addSlice, CLAIMS, CLASSES, deviceCluster, gpus } from './workloads/device-support.ts';
import { addNode } from './workloads/scheduler-support.ts';

export const GPU = 'example.com/gpu';
/** The extended resource that a class provides under its own name. */
export const implicit = (deviceClass: string): string => `deviceclass.resource.kubernetes.io/${deviceClass}`;
export const GATED = { schedulingGates: [{ name: 'example.com/gate' }] };
export const UNMARK = { metadata: { annotations: null } };
const RBAC = 'rbac.authorization.k8s.io';

export const markedFor = ({ metadata: { name, uid } }: Tree): Tree => ({
  annotations: { [FOR_POD]: 'true' },
  ownerReferences: [{ apiVersion: 'v1', kind: 'Pod', name, uid, controller: true }],
});

export interface Result {
  status: number;
  body: Tree;
}

/** A user with the role `edit`. Its concurrent requests share no lock, like those of several isolates. */
export class Editor {
  readonly cluster: Cluster;

  private constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  /** The node `dra` has devices of the classes `gpu` and `nic`. The node `plugin` provides GPUs without claims. */
  static async under(limits: Record<string, number>): Promise<Editor> {
    const cluster = await deviceCluster(['dra']);
    await cluster.api.create(CLASSES, { metadata: { name: 'nic' }, spec: {} });
    await addSlice(cluster, 'dra', gpus(24));
    await addNode(cluster, 'plugin', { allocatable: { [GPU]: '24' } });
    const hard = Object.fromEntries(Object.entries(limits).map(([name, count]) => [`requests.${name}`, `${count}`]));
    await cluster.api.create(`${NS}/resourcequotas`, { metadata: { name: 'q' }, spec: { hard } });
    await cluster.api.create(`/apis/${RBAC}/v1/namespaces/default/rolebindings`, {
      metadata: { name: 'edit' },
      roleRef: { apiGroup: RBAC, kind: 'ClusterRole', name: 'edit' },
      subjects: [{ apiGroup: RBAC, kind: 'User', name: 'ann' }],
    });
    await cluster.settle();
    return new Editor(cluster);
  }

  async call(method: string, path: string, body: object = {}): Promise<Result> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const init = { method, headers: { 'Impersonate-User': 'ann', 'Content-Type': type }, body: JSON.stringify(body) };
    const response = await this.cluster.connection.api(new Request(`https://loopback${path}`, init));
    return { status: response.status, body: JSON.parse(await response.text()) };
  }

  pod(name: string, limits: Record<string, number>, spec: object = GATED, metadata: object = {}): Promise<Result> {
    const containers = [{ name: 'c', image: 'i', resources: { limits } }];
    return this.call('POST', PODS, { metadata: { name, ...metadata }, spec: { containers, ...spec } });
  }

  claim(name: string, count: number, metadata: object = {}, deviceClassName = 'gpu'): Promise<Result> {
    const spec = { devices: { requests: [{ name: 'r', exactly: { deviceClassName, count } }] } };
    return this.call('POST', CLAIMS, { metadata: { name, ...metadata }, spec });
  }

  async used(resource = GPU): Promise<number> {
    return Number((await this.cluster.find(`${NS}/resourcequotas/q`)).status.used[`requests.${resource}`]);
  }
}
