/**
 * Ordinary objects that refer to each other, so that controllers have work to do on each. They name no fault. The last
 * field of a list's item is the one that the search varies, unless the schema names a key.
 */
import type { Json } from './corpus.ts';

const labels = { app: 'web' };
const selector = { matchLabels: labels };
const HOST = 'kubernetes.io/hostname';
const ZONE = 'topology.kubernetes.io/zone';
const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution';
const PREFERRED = 'preferredDuringSchedulingIgnoredDuringExecution';

function object(id: string, name: string, fields: Json): Json {
  const [apiVersion, kind] = id.split(' ');
  return { apiVersion, kind, metadata: { name, labels }, ...fields };
}

const podSpec = (spec: Json = {}, container: Json = {}): Json => ({
  containers: [{ name: 'a', image: 'a', ...container }],
  ...spec,
});
const pod = (name: string, spec?: Json, container?: Json): Json =>
  object('v1 Pod', name, { spec: podSpec(spec, container) });
const template = (spec?: Json): Json => ({ metadata: { labels }, spec: podSpec(spec) });
const workload = (kind: string, spec: Json = {}): Json =>
  object(`apps/v1 ${kind}`, 'web', { spec: { selector, template: template(), ...spec } });
const node = (spec: Json = {}): Json =>
  object('v1 Node', 'real', {
    spec,
    status: { allocatable: { cpu: '1', pods: '9' }, conditions: [{ status: 'True', type: 'Ready' }] },
  });

const tolerations = [{ operator: 'Exists', key: 'dedicated' }];
const others = { matchExpressions: [{ operator: 'NotIn', values: ['db'], key: 'app' }] };
const budget = object('policy/v1 PodDisruptionBudget', 'web', { spec: { maxUnavailable: 1, selector: others } });
const term = { topologyKey: ZONE, labelSelector: selector, namespaces: ['default'] };
const affinity = {
  nodeAffinity: { [REQUIRED]: { nodeSelectorTerms: [others] } },
  podAffinity: { [REQUIRED]: [term] },
  podAntiAffinity: { [PREFERRED]: [{ weight: 1, podAffinityTerm: term }] },
};
const spread = { maxSkew: 1, whenUnsatisfiable: 'ScheduleAnyway', labelSelector: selector, topologyKey: HOST };
const hostPort = (protocol: string): Json => ({ ports: [{ containerPort: 80, protocol }] });
const disk = { volumes: [{ name: 'a', rbd: { image: 'a', monitors: ['a'], readOnly: true } }] };
const onFirst = { nodeSelector: { [ZONE]: 'simulated-a' } };
const large = { resources: { requests: { cpu: '20' } } };
const accessModes = ['ReadWriteOnce'];
const claim = { accessModes, resources: { requests: { storage: '1Gi' } } };
const job = { completions: 1, completionMode: 'Indexed', template: template({ restartPolicy: 'Never' }) };
const ports = [{ name: 'http', port: 80 }];

export const SCENES: Record<string, Json[]> = {
  service: [
    {
      ...pod('web', { readinessGates: [{ conditionType: 'a' }] }, { ports: [{ name: 'http', containerPort: 80 }] }),
      status: { conditions: [{ status: 'True', type: 'a' }] },
    },
    object('v1 Service', 'web', { spec: { selector: labels, ports: [{ ...ports[0], targetPort: 'http' }] } }),
  ],
  mirror: [
    object('v1 Service', 'web', { spec: { ports } }),
    object('v1 Endpoints', 'web', { subsets: [{ addresses: [{ ip: '10.1.0.1' }], ports }] }),
  ],
  taints: [
    node({ taints: [{ effect: 'NoExecute', key: 'dedicated' }] }),
    pod('bound', { nodeName: 'real', tolerations }),
    pod('pending', { tolerations }),
  ],
  references: [
    object('v1 ConfigMap', 'settings', { data: { a: 'a' } }),
    pod(
      'reader',
      { volumes: [{ name: 'a', configMap: { name: 'settings', items: [{ path: 'a', key: 'a' }] } }] },
      {
        envFrom: [{ configMapRef: { name: 'settings' } }],
        env: [{ name: 'b', valueFrom: { configMapKeyRef: { name: 'settings', key: 'a' } } }],
        volumeMounts: [{ name: 'a', subPathExpr: '$(a)', mountPath: '/a' }],
      },
    ),
  ],
  daemons: [workload('DaemonSet', { template: template({ tolerations }) })],
  affinity: [pod('first', { affinity }), pod('second', { topologySpreadConstraints: [spread] })],
  neighbors: ['TCP', 'UDP'].map((protocol) =>
    pod(protocol.toLowerCase(), { ...onFirst, ...disk, hostNetwork: true }, hostPort(protocol)),
  ),
  preemption: [
    object('scheduling.k8s.io/v1 PriorityClass', 'high', { value: 9 }),
    budget,
    pod('low', { nodeName: 'simulated-0' }, large),
    pod('high', { ...onFirst, priorityClassName: 'high' }, large),
  ],
  deployment: [
    workload('Deployment'),
    object('autoscaling/v2 HorizontalPodAutoscaler', 'web', {
      spec: { maxReplicas: 2, scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' } },
    }),
  ],
  adoption: [pod('web'), workload('ReplicaSet', { selector: others })],
  stateful: [workload('StatefulSet', { volumeClaimTemplates: [{ spec: claim, metadata: { name: 'a' } }] })],
  jobs: [
    object('batch/v1 Job', 'once', { spec: job }),
    object('batch/v1 CronJob', 'often', { spec: { schedule: '* * * * *', jobTemplate: { spec: job } } }),
  ],
  volumes: [
    object('storage.k8s.io/v1 StorageClass', 'a', { provisioner: 'a.io', volumeBindingMode: 'WaitForFirstConsumer' }),
    object('v1 PersistentVolume', 'a', {
      spec: {
        accessModes,
        capacity: { storage: '1Gi' },
        storageClassName: 'a',
        csi: { driver: 'a.io', volumeHandle: 'a' },
      },
    }),
    object('v1 PersistentVolumeClaim', 'a', { spec: { ...claim, storageClassName: 'a', selector: others } }),
    pod('web', { volumes: [{ name: 'a', persistentVolumeClaim: { claimName: 'a' } }] }),
  ],
  quota: [pod('web', {}, large), object('v1 ResourceQuota', 'a', { spec: { hard: { pods: '9' } } })],
  devices: [
    object('resource.k8s.io/v1 ResourceClaimTemplate', 'a', { spec: { spec: {} } }),
    pod('web', { resourceClaims: [{ name: 'a', resourceClaimTemplateName: 'a' }] }),
  ],
};
