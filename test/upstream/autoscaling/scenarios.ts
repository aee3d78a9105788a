/** Autoscalers that settle under constant metrics, and the server of those metrics. */
import { REQUESTS } from './fixtures.ts';

export interface Scenario {
  /** Without it there is no ReplicaSet. */
  replicas?: number;
  spec: object;
  /** The CPU usage of the first pods. */
  usage?: string[];
  podSpec?: object;
}

const utilization = (averageUtilization: number): object => ({ type: 'Utilization', averageUtilization });
const average = (averageValue: string): object => ({ type: 'AverageValue', averageValue });
const total = (value: string): object => ({ type: 'Value', value });
const resource = (name: string, target: object): object => ({ type: 'Resource', resource: { name, target } });
const cpu = resource('cpu', utilization(50));
const metric = { name: 'hits', selector: { matchLabels: { verb: 'get' } } };
const external = (target: object, id: object = metric): object => ({
  type: 'External',
  external: { metric: id, target },
});
const object = (apiVersion: string, kind: string, target: object): object => ({
  type: 'Object',
  object: { metric, target, describedObject: { apiVersion, kind, name: 'main' } },
});
const container = (name: string): object => ({
  type: 'ContainerResource',
  containerResource: { name: 'cpu', container: name, target: utilization(50) },
});
const target = (apiVersion: string, kind: string, name: string): object => ({
  scaleTargetRef: { apiVersion, kind, name },
});
const atOnce = { scaleDown: { stabilizationWindowSeconds: 0 } };
const slowly = { policies: [{ type: 'Pods', value: 1, periodSeconds: 600 }], stabilizationWindowSeconds: 0 };
const bare = { containers: [{ name: 'c', image: 'i' }] };
const sidecar = { initContainers: [{ name: 's', image: 'i', restartPolicy: 'Always', ...REQUESTS }] };
const unknown = external(total('1'), { name: 'unknown' });

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  'below-min': { replicas: 1, spec: { minReplicas: 3 } },
  'above-max': { replicas: 3, spec: { maxReplicas: 2 } },
  zero: { replicas: 0, spec: {} },
  missing: { spec: {} },
  'unknown-kind': { spec: target('example.com/v1', 'Pool', 'a') },
  'no-scale': { spec: target('apps/v1', 'DaemonSet', 'a') },
  shared: { replicas: 1, spec: {} },
  'shared-too': { spec: target('apps/v1', 'ReplicaSet', 'shared') },
  up: { replicas: 2, usage: ['90m', '110m'], spec: { metrics: [cpu] } },
  capped: { replicas: 2, usage: ['900m', '900m'], spec: { metrics: [cpu], maxReplicas: 3 } },
  tolerated: { replicas: 2, usage: ['54m', '54m'], spec: { metrics: [cpu] } },
  strict: {
    replicas: 2,
    usage: ['54m', '54m'],
    spec: { metrics: [cpu], behavior: { scaleUp: { tolerance: '0.01' } } },
  },
  stabilized: { replicas: 2, usage: ['1m', '1m'], spec: { metrics: [cpu] } },
  'missing-pod': { replicas: 3, usage: ['20m', '20m'], spec: { metrics: [cpu], behavior: atOnce } },
  'no-request': { replicas: 1, usage: ['1m'], podSpec: bare, spec: { metrics: [cpu] } },
  'pod-request': { replicas: 1, usage: ['100m'], podSpec: { ...bare, ...REQUESTS }, spec: { metrics: [cpu] } },
  sidecar: { replicas: 1, usage: ['100m'], podSpec: sidecar, spec: { metrics: [cpu] } },
  container: { replicas: 1, usage: ['100m'], podSpec: sidecar, spec: { metrics: [container('c')] } },
  'no-container': { replicas: 1, usage: ['100m'], spec: { metrics: [container('x')] } },
  memory: { replicas: 1, usage: ['1m'], spec: { metrics: [resource('memory', average('16Mi'))] } },
  pods: { replicas: 1, spec: { metrics: [{ type: 'Pods', pods: { metric, target: average('10') } }] } },
  ingress: { replicas: 1, spec: { metrics: [object('networking.k8s.io/v1', 'Ingress', total('10'))] } },
  namespace: { replicas: 1, spec: { metrics: [object('v1', 'Namespace', average('10'))] } },
  external: { replicas: 1, spec: { metrics: [external(total('10'))] } },
  'slow-up': { replicas: 1, spec: { metrics: [external(average('1'))], behavior: { scaleUp: slowly } } },
  'slow-down': { replicas: 3, spec: { metrics: [external(average('1k'))], behavior: { scaleDown: slowly } } },
  'partial-up': { replicas: 1, spec: { metrics: [unknown, external(average('10'))] } },
  'partial-down': { replicas: 2, spec: { metrics: [unknown, external(average('1k'))], behavior: atOnce } },
};

export const METRICS_APIS = [
  'metrics.k8s.io/v1beta1',
  'custom.metrics.k8s.io/v1beta2',
  'external.metrics.k8s.io/v1beta1',
];

/** Every custom and external metric is 25, but for `unknown`. */
export function respond({ pathname, searchParams }: URL): object | undefined {
  const [, , group, version, ...rest] = pathname.split('/');
  const [apiVersion, timestamp] = [`${group}/${version}`, new Date().toISOString()];
  if (!METRICS_APIS.includes(apiVersion) || rest.at(-1) === 'unknown') return undefined;
  if (rest.length === 0) return { kind: 'APIResourceList', apiVersion: 'v1', groupVersion: apiVersion, resources: [] };
  const app = searchParams.get('labelSelector')?.replace('app=', '') ?? '';
  if (group === 'metrics.k8s.io') {
    const items = (SCENARIOS[app]?.usage ?? []).map((usage, index) => ({
      metadata: { name: `${app}-${index}` },
      timestamp,
      window: '15s',
      containers: [{ name: 'c', usage: { cpu: usage, memory: '32Mi' } }],
    }));
    return { kind: 'PodMetricsList', apiVersion, items };
  }
  const isExternal = group === 'external.metrics.k8s.io';
  if (searchParams.get(isExternal ? 'labelSelector' : 'metricLabelSelector') !== 'verb=get') return undefined;
  const item = { describedObject: { name: `${app}-0` }, timestamp, value: '25' };
  return { kind: isExternal ? 'ExternalMetricValueList' : 'MetricValueList', apiVersion, items: [item] };
}
