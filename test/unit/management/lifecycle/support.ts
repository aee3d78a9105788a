import {
  CLUSTERS_PATH,
  type ClusterCondition,
  TENANCY_GROUP,
  TENANCY_VERSION,
} from '../../../../src/apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../../../src/apiserver/tenants/tenant.ts';
import { readCluster } from '../../../../src/management/lifecycle/objects.ts';
import { reconcileHere } from '../../../../src/management/lifecycle/runs/reconcile.ts';
import { ClusterScheduler } from '../../../../src/management/lifecycle/runs/scheduler.ts';
import { isStopOnly } from '../../../../src/management/lifecycle/runs/target.ts';
import type { ReconcileStep, RunResult } from '../../../../src/management/operations.ts';
import type { Bindings } from '../../../../src/protocol/bindings.ts';
import type { Answer } from '../../../support/app.ts';
import { type MemoryDeployment, memoryDeployment } from '../../../support/memory-deployment.ts';

export const CLUSTERS: string = `/clusters/system${CLUSTERS_PATH}`;
const RBAC = '/clusters/system/apis/rbac.authorization.k8s.io/v1';

export const manifest = (name: string, spec?: unknown, metadata: object = {}): object => ({
  apiVersion: TENANCY_VERSION,
  kind: 'Cluster',
  metadata: { name, ...metadata },
  spec,
});

/** Settings under which this token is an administrator. */
export const adminToken = (token: string): object => ({ staticTokens: `${token},admin,,system:masters` });

/** One run of the controller, without a ControlLoops object. */
export async function reconcileCluster(
  deployment: Deployment,
  name: string,
  steps?: Record<string, ReconcileStep>,
  stopOnly = false,
): Promise<RunResult> {
  const cluster = await readCluster(deployment.system.keyspace(), name);
  return cluster === undefined ? { dueAt: Infinity } : reconcileHere(deployment, cluster, { steps, stopOnly });
}

/** A deployment in memory whose controller runs only in {@link settle}. */
export class Management {
  readonly deployment: MemoryDeployment;
  steps: Record<string, ReconcileStep> = {};
  /** Added to the controller's clock. */
  elapsedMs = 0;
  scheduler!: ClusterScheduler;

  private constructor(deployment: MemoryDeployment) {
    this.deployment = deployment;
    const start = Date.now();
    deployment.now = () => new Date(start + this.elapsedMs);
    this.restart();
  }

  static async start(bindings?: Bindings): Promise<Management> {
    const management = new Management(await memoryDeployment(bindings));
    await management.settle();
    return management;
  }

  restart(): void {
    this.scheduler = new ClusterScheduler(
      this.deployment,
      () => undefined,
      (target) => reconcileCluster(this.deployment, target.name, this.steps, isStopOnly(target)),
    );
  }

  async poll(): Promise<void> {
    const outbox = this.deployment.storage.shards.get('system')!.work(10_000);
    await this.scheduler.poll(outbox.then((rows) => rows.filter(({ loop }) => loop === 'cluster')));
    await new Promise((resolve) => setTimeout(resolve, 0));
  }

  async settle(afterMs = 0): Promise<void> {
    this.elapsedMs += afterMs;
    do await this.poll();
    while (this.scheduler.busy);
  }

  fetch(
    method: string,
    path: string,
    body?: unknown,
    token: string = this.deployment.operatorToken,
    headers: object = {},
  ): Promise<Response> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    return this.deployment.fetch(
      new Request(`https://test${path}`, {
        method,
        headers: { authorization: `Bearer ${token}`, 'content-type': type, ...headers },
        body: JSON.stringify(body),
      }),
    );
  }

  async call(...request: Parameters<Management['fetch']>): Promise<Answer> {
    const response = await this.fetch(...request);
    return { status: response.status, headers: response.headers, body: await response.json() };
  }

  /** Throws unless the request succeeds, then runs the controller. */
  async change(...request: Parameters<Management['fetch']>): Promise<void> {
    const { status, body } = await this.call(...request);
    if (status >= 300) throw new Error(body.message);
    await this.settle();
  }

  create(name: string, spec?: object, token?: string): Promise<void> {
    return this.change('POST', CLUSTERS, manifest(name, spec), token);
  }

  update(name: string, spec: object, token?: string): Promise<void> {
    return this.change('PATCH', `${CLUSTERS}/${name}`, { spec }, token);
  }

  async get(name: string): Promise<Answer['body']> {
    return (await this.call('GET', `${CLUSTERS}/${name}`)).body;
  }

  async condition(name: string, wanted: string): Promise<ClusterCondition | undefined> {
    return (await this.get(name)).status?.conditions?.find(({ type }: ClusterCondition) => type === wanted);
  }

  async grant(user: string, verb: string, resource = 'clusters'): Promise<void> {
    const metadata = { name: `${user}-${verb}` };
    const rules = [{ apiGroups: [TENANCY_GROUP], resources: [resource], verbs: [verb] }];
    await this.change('POST', `${RBAC}/clusterroles`, { metadata, rules });
    const binding = {
      metadata,
      roleRef: { kind: 'ClusterRole', ...metadata },
      subjects: [{ kind: 'User', name: user }],
    };
    await this.change('POST', `${RBAC}/clusterrolebindings`, binding);
  }

  /** Every shard, and every key in `system`. */
  async inventory(): Promise<string[]> {
    const { shards } = this.deployment.storage;
    const { records } = await shards
      .get('system')!
      .list({ prefix: '/', limit: 0, consistency: { type: 'linearizable' } });
    return [...shards.keys(), ...records.map(({ key }) => key)];
  }
}
