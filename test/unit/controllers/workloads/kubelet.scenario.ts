import { beforeEach, expect, test, vi } from 'vitest';
import type { Tree } from '../../../e2e/api.ts';
import { createPod, NODES, NS, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { APPS, items, template, workloadCluster } from './support.ts';

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster({ simulatedNodes: 1 });
});

const withContainer = (rest: object, spec: object = {}) => ({
  nodeName: 'simulated-0',
  containers: [{ name: 'c', image: 'i', ...rest }],
  ...spec,
});
const NEEDS_KEY = withContainer({ env: [{ name: 'A', valueFrom: { secretKeyRef: { name: 'db', key: 'password' } } }] });
const NEEDS_VOLUME = withContainer(
  { volumeMounts: [{ name: 'v', mountPath: '/v' }] },
  { volumes: [{ name: 'v', secret: { secretName: 'db' } }] },
);
const cpus = (cpu: number, spec?: object) => withContainer({ resources: { requests: { cpu: String(cpu) } } }, spec);
const sysctl = (name: string) => withContainer({}, { securityContext: { sysctls: [{ name, value: '1' }] } });
const SECRET = { metadata: { name: 'db' }, stringData: { password: 'hunter2' } };

const conditionOf = async (name: string, type: string) =>
  (await cluster.find(`${PODS}/${name}`)).status.conditions.find((one: Tree) => one.type === type);

async function states(): Promise<string[]> {
  await cluster.idle(2_000);
  return (await items(cluster, PODS)).map(
    ({ status }) => status.reason ?? status.containerStatuses[0].state.waiting?.reason ?? status.phase,
  );
}

async function setImage(name: string, image: string): Promise<void> {
  const pod = await cluster.find(`${PODS}/${name}`);
  pod.spec.containers[0].image = image;
  await cluster.api.update(`${PODS}/${name}`, pod);
}

test('by default, only what is wrong in the pod itself blocks', async () => {
  const specs = [
    NEEDS_KEY,
    NEEDS_VOLUME,
    sysctl('net.core.somaxconn'),
    sysctl('vm.max_map_count'),
    withContainer({ image: 'i:' }),
    cpus(64),
    { ...NEEDS_KEY, securityContext: { runAsNonRoot: true, runAsUser: 0 } },
  ];
  for (const [index, spec] of specs.entries()) await createPod(cluster, `p${index}`, spec);
  expect(await states()).toEqual([
    'Running',
    'Running',
    'Running',
    'SysctlForbidden',
    'InvalidImageName',
    'OutOfcpu',
    'CreateContainerConfigError',
  ]);
  expect((await cluster.events()).slice(0, 3)).toEqual([
    'Failed: Error: secret "db" not found',
    'FailedMount: MountVolume.SetUp failed for volume "v" : secret "db" not found',
    'SysctlForbidden: forbidden sysctl: "net.core.somaxconn" not allowlisted',
  ]);
});

test('a warning follows the object, and is withdrawn', async () => {
  await createPod(cluster, 'p', NEEDS_KEY);
  await cluster.idle();
  await cluster.api.create(`${NS}/secrets`, { metadata: SECRET.metadata });
  await cluster.idle();
  expect((await conditionOf('p', 'gunwale.dev/Warnings')).message).toBe(
    "Failed: Error: couldn't find key password in Secret default/db",
  );
  await cluster.api.mergePatch(`${NS}/secrets/db`, SECRET);
  await cluster.idle();
  expect(await conditionOf('p', 'gunwale.dev/Warnings')).toBeUndefined();
  await cluster.api.create(`${NS}/secrets`, { metadata: { name: 'other' } });
  expect(await cluster.work()).toEqual([]);
});

test('a strict pod waits without a timer, starts with its object, and outlives it', async () => {
  await cluster.restart({ strictSimulation: true });
  await createPod(cluster, 'a', NEEDS_KEY);
  await createPod(cluster, 'b', NEEDS_VOLUME);
  await createPod(
    cluster,
    'c',
    { ...NEEDS_KEY, restartPolicy: 'Never' },
    { annotations: { 'gunwale.dev/simulate-duration': '30s' } },
  );
  expect(await states()).toEqual(['CreateContainerConfigError', 'ContainerCreating', 'CreateContainerConfigError']);
  cluster.outage(600_000);
  await cluster.api.create(`${NS}/secrets`, SECRET);
  await cluster.settle();
  await cluster.pass(29_000);
  expect((await items(cluster, PODS)).map(({ status }) => [status.phase, status.podIP !== undefined])).toEqual(
    Array(3).fill(['Running', true]),
  );
  await cluster.api.delete(`${NS}/secrets/db`, {});
  await cluster.restart({ simulatedNodes: 2 });
  expect(await states()).toEqual(['Running', 'Running', 'Succeeded']);
});

test('an object that is written between the check and the status starts the pod', async () => {
  await cluster.restart({ strictSimulation: true });
  cluster.intercept = ({ path }) => {
    if (!path.endsWith('/status')) return undefined;
    cluster.intercept = undefined;
    return cluster.api.create(`${NS}/secrets`, SECRET);
  };
  await createPod(cluster, 'p', NEEDS_KEY);
  await cluster.settle();
  await vi.waitUntil(async () => (await cluster.mainWork()).length === 0, 10_000);
  expect((await conditionOf('p', 'Ready')).status).toBe('True');
});

test('running pods keep running when the checks get stricter, and blocked ones start when they get looser', async () => {
  const broken = withContainer({
    image: 'i:',
    readinessProbe: { tcpSocket: { port: 'web' } },
    resources: { requests: { cpu: '64' } },
  });
  await createPod(cluster, 'a', NEEDS_VOLUME);
  await createPod(cluster, 'b', broken, { annotations: { 'gunwale.dev/simulate': 'run' } });
  await cluster.idle();
  await cluster.api.mergePatch(`${PODS}/b`, { metadata: { annotations: null } });
  await cluster.restart({ strictSimulation: true });
  await createPod(cluster, 'c', NEEDS_VOLUME);
  expect(await states()).toEqual(['Running', 'Running', 'ContainerCreating']);
  expect((await conditionOf('b', 'Ready')).status).toBe('True');
  await cluster.restart({ strictSimulation: false });
  expect(await states()).toEqual(['Running', 'Running', 'Running']);
});

test('a new image is checked, and a blocked pod can be mended or deleted', async () => {
  await createPod(cluster, 'p', withContainer({}));
  for (const [image, state] of [
    ['I', 'InvalidImageName'],
    ['j', 'Running'],
    ['j:', 'InvalidImageName'],
  ] as const) {
    await cluster.idle();
    await setImage('p', image);
    expect(await states()).toEqual([state]);
  }
  await cluster.api.delete(`${PODS}/p`, {});
  await cluster.idle(60_000);
  expect(await cluster.names(PODS)).toEqual([]);
});

test('pods that arrive together are admitted in order, and a critical one preempts', async () => {
  await createPod(cluster, 'e', cpus(30, { nodeSelector: { absent: 'label' } }));
  for (const name of ['d', 'c', 'b']) await createPod(cluster, name, cpus(15));
  await cluster.idle(10_000);
  expect(await states()).toEqual(['OutOfcpu', 'Running', 'Running', 'NodeAffinity']);
  await createPod(cluster, 'a', cpus(15, { priorityClassName: 'system-node-critical' }));
  expect(await states()).toEqual(['Running', 'OutOfcpu', 'Preempting', 'Running', 'NodeAffinity']);
});

test('a node under pressure rejects a pod', async () => {
  const conditions = ['Ready', 'DiskPressure'].map((type) => ({ type, status: 'True' }));
  await cluster.api.mergePatch(`${NODES}/simulated-0/status`, { status: { conditions } });
  await createPod(cluster, 'p', withContainer({}));
  expect(await states()).toEqual(['Evicted']);
});

test('a Deployment whose pods are rejected makes about 20 in its first hour, and holds up no other pod', async () => {
  const labels = { app: 'web' };
  await cluster.api.create(`${APPS}/deployments`, {
    metadata: { name: 'web' },
    spec: { selector: { matchLabels: labels }, template: template(labels, cpus(64)) },
  });
  await cluster.settle();
  await cluster.pass(3_600_000);
  expect(await cluster.names(PODS)).toHaveLength(22);
  await createPod(cluster, 'p', cpus(1));
  await cluster.settle();
  expect((await conditionOf('p', 'Ready')).status).toBe('True');
});

test('a resize waits for room', async () => {
  for (const name of ['a', 'b']) await createPod(cluster, name, cpus(15));
  await cluster.idle();
  const pod = await cluster.find(`${PODS}/a`);
  pod.spec.containers[0].resources.requests.cpu = '20';
  await cluster.api.update(`${PODS}/a/resize`, pod);
  await cluster.settle();
  const allocated = async () => (await cluster.find(`${PODS}/a`)).status.containerStatuses[0].allocatedResources.cpu;
  expect([await allocated(), (await conditionOf('a', 'PodResizePending')).reason]).toEqual(['15', 'Deferred']);
  await cluster.api.delete(`${PODS}/b`, {});
  await cluster.idle(60_000);
  expect([await allocated(), await conditionOf('a', 'PodResizePending')]).toEqual(['20', undefined]);
});

test('a pod with many missing objects gets a bounded status and few events', async () => {
  const envFrom = Array.from({ length: 500 }, (_, i) => ({ secretRef: { name: `s${i}` } }));
  await createPod(cluster, 'p', withContainer({ envFrom, image: 'A'.repeat(100_000) }));
  expect(await states()).toEqual(['InvalidImageName']);
  expect(await cluster.events()).toHaveLength(18);
  expect((await cluster.events()).join().length).toBeLessThan(2_000);
});

const withVolume = (source: object): object =>
  withContainer({ volumeMounts: [{ name: 'v', mountPath: '/v' }] }, { volumes: [{ name: 'v', ...source }] });

test('a pod waits for a claim that names a volume until it is bound', async () => {
  const volumes = '/api/v1/persistentvolumes';
  const shared = { accessModes: ['ReadWriteOnce'], storageClassName: '' };
  await cluster.api.create(volumes, {
    metadata: { name: 'small' },
    spec: { ...shared, capacity: { storage: '1Gi' }, hostPath: { path: '/data' } },
  });
  await cluster.api.create(`${NS}/persistentvolumeclaims`, {
    metadata: { name: 'data' },
    spec: { ...shared, volumeName: 'small', resources: { requests: { storage: '2Gi' } } },
  });
  await createPod(cluster, 'p', withVolume({ persistentVolumeClaim: { claimName: 'data' } }));
  expect(await states()).toEqual(['ContainerCreating']);
  expect((await cluster.events()).join()).toContain('error processing PVC default/data: PVC is not bound');
  await cluster.api.mergePatch(`${volumes}/small`, { spec: { capacity: { storage: '2Gi' } } });
  expect(await states()).toEqual(['Running']);
});

test('a strict pod waits for the ServiceAccount of its token', async () => {
  await cluster.restart({ strictSimulation: true });
  const [accounts, account] = [`${NS}/serviceaccounts`, { metadata: { name: 'app' } }];
  await cluster.api.create(accounts, account);
  await createPod(cluster, 'p', withContainer({}, { serviceAccountName: 'app', nodeName: 'simulated-1' }));
  await cluster.api.delete(`${accounts}/app`, {});
  await cluster.restart({ strictSimulation: true, simulatedNodes: 2 });
  expect(await states()).toEqual(['ContainerCreating']);
  expect((await cluster.events()).join()).toContain('failed to fetch token: serviceaccounts "app" not found');
  await cluster.api.create(accounts, account);
  expect(await states()).toEqual(['Running']);
});

test('a missing trust bundle is reported unless it is optional', async () => {
  cluster = await workloadCluster({ simulatedNodes: 1, kubernetesVersion: '1.37', strictSimulation: true });
  for (const optional of [false, true]) {
    const sources = [{ clusterTrustBundle: { name: 'roots', path: 'ca.crt', optional } }];
    await createPod(cluster, `optional-${optional}`, withVolume({ projected: { sources } }));
  }
  expect(await states()).toEqual(['ContainerCreating', 'Running']);
  expect((await cluster.events()).join()).toContain('clustertrustbundle.certificates.k8s.io "roots" not found');
});

test('a device needs an absolute path', async () => {
  const shared = { accessModes: ['ReadWriteOnce'], storageClassName: '', volumeMode: 'Block' };
  await cluster.api.create('/api/v1/persistentvolumes', {
    metadata: { name: 'disk' },
    spec: { ...shared, capacity: { storage: '1Gi' }, hostPath: { path: '/dev/disk' } },
  });
  await cluster.api.create(`${NS}/persistentvolumeclaims`, {
    metadata: { name: 'disk' },
    spec: { ...shared, resources: { requests: { storage: '1Gi' } } },
  });
  const volumes = [{ name: 'v', persistentVolumeClaim: { claimName: 'disk' } }];
  for (const [name, devicePath] of Object.entries({ absolute: '/dev/v', relative: 'dev/v' }))
    await createPod(cluster, name, withContainer({ volumeDevices: [{ name: 'v', devicePath }] }, { volumes }));
  expect(await states()).toEqual(['Running', 'CreateContainerConfigError']);
});

test('a node rejects a pod that needs a feature which it does not declare', async () => {
  const restartPolicyRules = [{ action: 'RestartAllContainers', exitCodes: { operator: 'In', values: [1] } }];
  const spec = withContainer({ restartPolicy: 'Never', restartPolicyRules });
  await createPod(cluster, 'a', spec);
  await cluster.idle();
  await cluster.api.mergePatch(`${NODES}/simulated-0/status`, { status: { declaredFeatures: null } });
  await createPod(cluster, 'b', spec);
  expect(await states()).toEqual(['Running', 'PodFeatureUnsupported']);
});
