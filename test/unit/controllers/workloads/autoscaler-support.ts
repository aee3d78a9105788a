import type { Outbound } from '../../../../src/apiserver/outbound/index.ts';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { PODS } from '../objects.ts';
import { Cluster } from '../support.ts';
import { APPS, items, template } from './support.ts';

export const HPAS = '/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers';
export const API_SERVICES = '/apis/apiregistration.k8s.io/v1/apiservices';
export const WEB = `${APPS}/replicasets/web`;

export const cpu = (averageUtilization: number): JsonObject => ({
  type: 'Resource',
  resource: { name: 'cpu', target: { type: 'Utilization', averageUtilization } },
});

export const external = (target: JsonObject, name = 'queue'): JsonObject => ({
  type: 'External',
  external: { metric: { name }, target },
});

export async function createTarget(cluster: Cluster, replicas: number, name = 'web'): Promise<void> {
  const containers = [{ name: 'c', image: 'i', resources: { requests: { cpu: '100m' } } }];
  const spec = {
    replicas,
    selector: { matchLabels: { app: name } },
    template: template({ app: name }, { containers }),
  };
  await cluster.api.create(`${APPS}/replicasets`, { metadata: { name }, spec });
  await cluster.settle();
}

export async function createAutoscaler(cluster: Cluster, spec: JsonObject, name = 'web'): Promise<void> {
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'ReplicaSet', name };
  await cluster.api.create(HPAS, { metadata: { name }, spec: { scaleTargetRef, maxReplicas: 10, ...spec } });
  await cluster.settle();
}

export const replicasOf = async (cluster: Cluster, path = WEB): Promise<number> =>
  (await cluster.find(path)).spec.replicas;

export const conditionsOf = async (cluster: Cluster, name = 'web'): Promise<Record<string, string>[]> =>
  (await cluster.find(`${HPAS}/${name}`)).status.conditions ?? [];

export const reasonsOf = async (cluster: Cluster, name = 'web'): Promise<string[]> =>
  (await conditionsOf(cluster, name)).map(({ type, status, reason }) => `${type} ${status} ${reason}`);

/** Reports every pod as ready since long ago. */
export async function runPods(cluster: Cluster): Promise<string[]> {
  const startTime = '2026-01-01T00:00:00Z';
  const status = {
    phase: 'Running',
    startTime,
    conditions: [{ type: 'Ready', status: 'True', lastTransitionTime: startTime }],
  };
  const names = (await items(cluster, PODS)).map(({ metadata }) => metadata.name);
  for (const name of names) await cluster.api.mergePatch(`${PODS}/${name}/status`, { status });
  return names;
}

export interface MetricsServer {
  cluster: Cluster;
  /** Paths with their queries, without those of discovery. */
  asked: string[];
  respond: (url: URL) => Response | Promise<Response>;
  register(group: string, version?: string): Promise<void>;
}

/** A cluster whose Service `default/metrics` leads to `respond`. */
export async function withMetricsServer(settings: object = {}): Promise<MetricsServer> {
  const outbound: Outbound = async (request) => {
    const url = new URL(request.url);
    if (!url.pathname.includes('/namespaces/')) return Response.json({});
    server.asked.push(decodeURIComponent(url.pathname + url.search));
    return server.respond(url);
  };
  const serviceRoutes = { 'default/metrics': 'metrics.example:443' };
  const cluster = await Cluster.make('all', outbound, { workloadControllers: true, serviceRoutes, ...settings });
  const server: MetricsServer = {
    cluster,
    asked: [],
    respond: () => Response.json({ items: [] }),
    async register(group, version = 'v1beta1') {
      const service = { namespace: 'default', name: 'metrics' };
      const spec = {
        group,
        version,
        service,
        insecureSkipTLSVerify: true,
        groupPriorityMinimum: 100,
        versionPriority: 100,
      };
      await cluster.api.create(API_SERVICES, { metadata: { name: `${version}.${group}` }, spec });
      await cluster.settle();
    },
  };
  return server;
}
