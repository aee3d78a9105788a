/** For each controller of `--workload-controllers`, steps that cause its writes. */
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import type { WorkloadQueue } from '../../../../src/protocol/services/control-loops.ts';
import { NODES, NOW, NS, PODS } from '../objects.ts';
import { APPS, BATCH, template } from '../workloads/support.ts';
import {
  type Action,
  CLAIM,
  CLAIMS,
  create,
  MINUTE,
  patch,
  pod,
  remove,
  type Scenario,
  STORAGE,
  setPhase,
  VOLUME,
  VOLUMES,
} from './steps.ts';

const SERVICES = `${NS}/services`;
const NO_NODES = { workloadControllers: true };
const ONE_NODE = { ...NO_NODES, simulatedNodes: 1 };
const labels = { app: 'web' };
const selector = { matchLabels: labels };
const ports = [{ port: 80 }];
const MOUNT = { volumes: [{ name: 'v', persistentVolumeClaim: { claimName: 'c' } }] };
const JOB = { template: template(labels, { restartPolicy: 'Never' }) };
const FIXED_PORT = { containers: [{ name: 'c', image: 'i', ports: [{ containerPort: 80, hostPort: 80 }] }] };

const workload = (resource: string, spec: JsonObject = {}): Action =>
  create(`${APPS}/${resource}`, 'web', { spec: { selector, template: template(), ...spec } });
const edit = (resource: string, spec: JsonObject): Action => patch(`${APPS}/${resource}/web`, { spec });
const rollOut = (resource: string, image: string): Action =>
  edit(resource, { template: template(labels, { containers: [{ name: 'c', image }] }) });
/** An update, its reversal, and the removal of the old revision. */
const revisions = (resource: string): Action[][] => [
  [rollOut(resource, 'j')],
  [rollOut(resource, 'i')],
  [edit(resource, { revisionHistoryLimit: 0 })],
];

const replicas = (collection: string, selects: JsonObject): Scenario => ({
  settings: NO_NODES,
  steps: [
    [
      pod('orphan', {}, { labels }),
      create(collection, 'web', { spec: { replicas: 2, selector: selects, template: template() } }),
    ],
    [patch(`${collection}/web`, { spec: { replicas: 0 } })],
  ],
});
const replicaSets = replicas(`${APPS}/replicasets`, selector);

const services: Scenario = {
  settings: ONE_NODE,
  steps: [
    [create(SERVICES, 'web', { spec: { selector: labels, ports } })],
    [pod('p', {}, { labels })],
    [
      create(
        '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices',
        'surplus',
        { addressType: 'IPv6' },
        {
          labels: {
            'kubernetes.io/service-name': 'web',
            'endpointslice.kubernetes.io/managed-by': 'endpointslice-controller.k8s.io',
          },
        },
      ),
    ],
    [patch(`${NS}/endpoints/web`, { metadata: { finalizers: ['example.com/hold'] } }), remove(`${SERVICES}/web`)],
  ],
};

const volumes: Scenario = {
  settings: ONE_NODE,
  steps: [
    [create(CLAIMS, 'c', CLAIM), pod('p', MOUNT)],
    [patch(`${CLAIMS}/c`, { spec: { resources: { requests: { storage: '2Gi' } } } })],
    [remove(`${PODS}/p`), remove(`${CLAIMS}/c`)],
    [(cluster) => cluster.restart({ simulatedNodes: 0 })],
    [(cluster) => cluster.restart({ simulatedNodes: 1 })],
  ],
};

const DRA = '/apis/resource.k8s.io/v1';
const GPUS = [{ name: 'a' }, { name: 'b' }];
const DEVICES: Action[] = [
  create(`${DRA}/deviceclasses`, 'gpu', { spec: { extendedResourceName: 'example.com/gpu' } }),
  create(`${DRA}/resourceslices`, 'gpus', {
    spec: { driver: 'example.com', allNodes: true, pool: { name: 'gpus', resourceSliceCount: 1 }, devices: GPUS },
  }),
  create(`${DRA}/namespaces/default/resourceclaims`, 'gpu', {
    spec: { devices: { requests: [{ name: 'gpu', exactly: { deviceClassName: 'gpu' } }] } },
  }),
  pod('claimant', { resourceClaims: [{ name: 'gpu', resourceClaimName: 'gpu' }] }),
];

const READY = { status: { conditions: [{ type: 'Ready', status: 'True' }] } };
const silentNode: Scenario = {
  settings: ONE_NODE,
  steps: [[create(NODES, 'a', READY), pod('p', { nodeName: 'a' }), patch(`${PODS}/p/status`, READY), MINUTE]],
};
const taintedNode: Scenario = {
  settings: ONE_NODE,
  steps: [[pod('p')], [onEach(NODES, '', { spec: { taints: [{ key: 'k', effect: 'NoExecute' }] } })]],
};

function onEach(collection: string, subresource: string, change: JsonObject): Action {
  return async (cluster) => {
    for (const name of await cluster.names(collection))
      await patch(`${collection}/${name}${subresource}`, change)(cluster);
  };
}

export const workloadScenarios: Record<WorkloadQueue, Scenario> = {
  standby: {
    settings: NO_NODES,
    steps: [
      [
        create('/apis/coordination.k8s.io/v1/namespaces/kube-system/leases', 'kube-scheduler', {
          spec: { holderIdentity: 'real', leaseDurationSeconds: 15 },
        }),
      ],
    ],
  },
  adoption: replicaSets,
  'workload-health': { settings: NO_NODES, steps: [[pod('unschedulable')]] },
  'device-taint-eviction': {
    settings: { ...ONE_NODE, kubernetesVersion: '1.37' },
    steps: [
      DEVICES,
      [
        create(`${DRA}/devicetaintrules`, 'drain', {
          spec: { deviceSelector: {}, taint: { key: 'k', effect: 'NoExecute', timeAdded: '2026-01-01T00:00:00Z' } },
        }),
      ],
    ],
  },
  replicaset: replicaSets,
  replicationcontroller: replicas(`${NS}/replicationcontrollers`, labels),
  deployment: {
    settings: ONE_NODE,
    steps: [
      [workload('deployments')],
      [rollOut('deployments', 'j')],
      [patch(`${APPS}/deployments/web`, { metadata: { annotations: { 'deprecated.deployment.rollback.to': '1' } } })],
      [edit('deployments', { revisionHistoryLimit: 0 })],
    ],
  },
  disruption: {
    settings: NO_NODES,
    steps: [
      [
        pod('p', {}, { labels }),
        create('/apis/policy/v1/namespaces/default/poddisruptionbudgets', 'b', { spec: { selector, minAvailable: 1 } }),
      ],
      [
        patch(`${PODS}/p/status`, {
          status: {
            conditions: [{ type: 'DisruptionTarget', status: 'True', lastTransitionTime: '2020-01-01T00:00:00Z' }],
          },
        }),
      ],
    ],
  },
  horizontalpodautoscaler: {
    settings: NO_NODES,
    steps: [
      [
        workload('replicasets'),
        create('/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers', 'web', {
          spec: {
            scaleTargetRef: { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'web' },
            minReplicas: 2,
            maxReplicas: 3,
          },
        }),
      ],
    ],
  },
  statefulset: {
    settings: ONE_NODE,
    steps: [
      [workload('statefulsets', { volumeClaimTemplates: [{ metadata: { name: 'data' }, ...CLAIM }] })],
      [
        edit('statefulsets', { persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' } }),
        patch(`${PODS}/web-0`, { metadata: { labels: { 'statefulset.kubernetes.io/pod-name': null } } }),
      ],
      ...revisions('statefulsets'),
    ],
  },
  daemonset: {
    settings: ONE_NODE,
    steps: [
      [workload('daemonsets')],
      [onEach(PODS, '', { metadata: { ownerReferences: null } })],
      ...revisions('daemonsets'),
    ],
  },
  job: {
    settings: NO_NODES,
    steps: [
      [create(`${BATCH}/jobs`, 'j', { spec: { ...JOB, completions: 2 } })],
      [onEach(PODS, '/status', { status: { phase: 'Succeeded' } })],
      [patch(`${BATCH}/jobs/j`, { spec: { suspend: true } })],
    ],
  },
  cronjob: {
    settings: ONE_NODE,
    steps: [
      [
        create(`${BATCH}/cronjobs`, 'c', {
          spec: { schedule: '1 * * * *', successfulJobsHistoryLimit: 0, jobTemplate: { spec: JOB } },
        }),
        MINUTE,
      ],
    ],
  },
  'ttl-after-finished': {
    settings: NO_NODES,
    steps: [[create(`${BATCH}/jobs`, 'j', { spec: { ...JOB, completions: 0, ttlSecondsAfterFinished: 1 } })]],
  },
  'finished-pods': {
    settings: { ...NO_NODES, terminatedPodGCThreshold: 1 },
    steps: [[pod('a'), pod('b'), setPhase('a', 'Failed'), setPhase('b', 'Failed')]],
  },
  endpoints: services,
  endpointslice: services,
  'endpointslice-mirroring': {
    settings: NO_NODES,
    steps: [
      [
        create(SERVICES, 'web', { spec: { ports } }),
        create(`${NS}/endpoints`, 'web', { subsets: [{ addresses: [{ ip: '192.0.2.1' }], ports }] }),
      ],
      [patch(`${NS}/endpoints/web`, { subsets: [{ addresses: [{ ip: '192.0.2.2' }], ports }] })],
      [patch(`${NS}/endpoints/web`, { metadata: { labels: { 'endpointslice.kubernetes.io/skip-mirror': 'true' } } })],
    ],
  },
  'persistentvolume-binder': {
    settings: NO_NODES,
    steps: [
      [
        create(VOLUMES, 'v', {
          spec: { ...VOLUME.spec, csi: null, hostPath: { path: '/tmp/v' }, persistentVolumeReclaimPolicy: 'Delete' },
        }),
      ],
      [create(CLAIMS, 'c', CLAIM)],
      [remove(`${CLAIMS}/c`)],
    ],
  },
  'persistentvolume-expander': volumes,
  'attach-detach': {
    settings: NO_NODES,
    steps: [
      [
        create(NODES, 'a', {}, { annotations: { 'volumes.kubernetes.io/controller-managed-attach-detach': 'true' } }),
        create(VOLUMES, 'v', VOLUME),
        create(CLAIMS, 'c', CLAIM),
        pod('p', { ...MOUNT, nodeName: 'a', tolerations: [{ operator: 'Exists' }] }),
      ],
      [onEach(`${STORAGE}/volumeattachments`, '/status', { status: { attached: true } })],
      [remove(`${PODS}/p`, NOW)],
    ],
  },
  scheduler: {
    settings: ONE_NODE,
    steps: [
      [create(CLAIMS, 'c', CLAIM), pod('low', { ...MOUNT, ...FIXED_PORT })],
      [pod('high', { ...FIXED_PORT, priorityClassName: 'system-node-critical' })],
      DEVICES,
    ],
  },
  'node-lifecycle': silentNode,
  'pod-readiness': silentNode,
  'taint-eviction': taintedNode,
  'pod-eviction': taintedNode,
  'node-ipam': {
    settings: { ...NO_NODES, allocateNodeCIDRs: true, clusterCIDR: '10.244.0.0/16' },
    steps: [[create(NODES, 'a')]],
  },
  'simulated-nodes': {
    settings: NO_NODES,
    steps: [
      [(cluster) => cluster.restart({ simulatedNodes: 1 }), pod('p')],
      [
        onEach(NODES, '/status', { status: { nodeInfo: { kubeletVersion: 'v1.0.0' } } }),
        (cluster) => cluster.restart(),
      ],
      [(cluster) => cluster.restart({ simulatedNodes: 0 })],
    ],
  },
  'simulated-pod': taintedNode,
  'simulated-volume': volumes,
  'simulated-load-balancer': {
    settings: ONE_NODE,
    steps: [
      [
        create(SERVICES, 'web', { spec: { type: 'LoadBalancer', allocateLoadBalancerNodePorts: false, ports } }),
        create('/apis/networking.k8s.io/v1/namespaces/default/ingresses', 'web', {
          spec: { rules: [{ host: 'example.com' }] },
        }),
      ],
    ],
  },
};
