import { beforeEach, expect, test, vi } from 'vitest';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { NODES, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { items, lookAgain, template, workloadCluster } from './support.ts';

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster({ simulatedNodes: 3 });
});

async function run(name: string, spec: JsonObject = {}, annotations: Record<string, string> = {}) {
  const pod = { metadata: { name, annotations }, spec: template({}, { nodeName: 'simulated-1', ...spec }).spec };
  await cluster.api.create(PODS, pod);
  await cluster.settle();
  return statusOf(name);
}

const statusOf = async (name: string) => (await cluster.find(`${PODS}/${name}`)).status;
const readyOf = ({ conditions }: { conditions: JsonObject[] }) => conditions.find(({ type }) => type === 'Ready');
const versions = async (path: string) => (await items(cluster, path)).map(({ metadata }) => metadata.resourceVersion);
const simulate = (value: string) => ({ 'gunwale.dev/simulate': value });

test('nodes are Ready, untainted and spread over zones, and stay so without any work', async () => {
  const before = await versions(NODES);
  await cluster.idle(3_600_000);
  expect(await versions(NODES)).toEqual(before);
  const rows = (await items(cluster, NODES)).map(({ metadata: { name, labels }, spec, status }) => [
    name,
    labels['gunwale.dev/simulated'],
    labels['topology.kubernetes.io/zone'],
    spec,
    readyOf(status)?.status,
  ]);
  const specOf = (podCIDR: string) => ({ podCIDR, podCIDRs: [podCIDR] });
  expect(rows).toEqual([
    ['simulated-0', 'true', 'simulated-a', specOf('244.0.0.0/24'), 'True'],
    ['simulated-1', 'true', 'simulated-b', specOf('244.0.1.0/24'), 'True'],
    ['simulated-2', 'true', 'simulated-c', specOf('244.0.2.0/24'), 'True'],
  ]);
  expect(await cluster.names('/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases')).toEqual([]);
});

test('a deleted node comes back, and a surplus one goes with its pods', async () => {
  await run('web');
  await cluster.api.delete(`${NODES}/simulated-0`, {});
  await cluster.settle();
  expect(await cluster.names(NODES)).toHaveLength(3);
  await cluster.restart({ simulatedNodes: 1 });
  expect([await cluster.names(NODES), await cluster.names(PODS)]).toEqual([['simulated-0'], []]);
  await cluster.idle(60_000);
});

test('a pod becomes Ready with its init containers and sidecars, and is not written again', async () => {
  const initContainers = [
    { name: 'init', image: 'i' },
    { name: 'sidecar', image: 'i', restartPolicy: 'Always' },
  ];
  const status = await run('web', { initContainers });
  expect(status).toMatchObject({
    phase: 'Running',
    hostIP: '244.4.0.2',
    podIP: '244.0.1.2',
    initContainerStatuses: [
      { ready: true, state: { terminated: { exitCode: 0, reason: 'Completed' } } },
      { ready: true, started: true },
    ],
    containerStatuses: [{ ready: true, started: true, restartCount: 0 }],
  });
  expect(status.conditions.map(({ status }: JsonObject) => status)).toEqual(Array(5).fill('True'));
  await run('crash', {}, simulate('fail'));
  const before = await versions(PODS);
  await cluster.idle(60_000);
  await lookAgain(cluster);
  await cluster.idle();
  expect(await versions(PODS)).toEqual(before);
});

test('addresses are unique in both families, and host network pods share those of the node', async () => {
  cluster = await workloadCluster({ simulatedNodes: 2, serviceClusterIPRange: 'fd00::/112,10.0.0.0/24' });
  await run('z', { restartPolicy: 'Never' }, { 'gunwale.dev/simulate-duration': '0s' });
  for (const name of ['a', 'b', 'c'])
    await cluster.api.create(PODS, { metadata: { name }, spec: template({}, { nodeName: 'simulated-1' }).spec });
  await run('host', { hostNetwork: true });
  const addresses = (await items(cluster, PODS)).map(({ status }) =>
    status.podIPs.map(({ ip }: JsonObject) => ip).join(),
  );
  expect(addresses.sort()).toEqual([
    ...[2, 3, 4, 5].map((host) => `2001:2:0:1::${host},244.0.1.${host}`),
    '2001:2:0:400::2,244.4.0.2',
  ]);
});

test.each([
  ['Never', '', 'Succeeded', 'Completed'],
  ['OnFailure', '', 'Succeeded', 'Completed'],
  ['Never', 'fail', 'Failed', 'Error'],
  ['OnFailure', 'fail', 'Running', 'CrashLoopBackOff'],
  ['Always', 'fail', 'Running', 'CrashLoopBackOff'],
  ['Always', 'unready', 'Running', undefined],
  ['Always', 'explode', 'Pending', 'CreateContainerConfigError'],
])('restartPolicy %s with the annotation "%s" is %s and unready', async (restartPolicy, value, phase, reason) => {
  const first = await run('p', { restartPolicy }, simulate(value));
  const finishes = ['Succeeded', 'Failed'].includes(phase);
  expect([first.phase, readyOf(first)?.status]).toEqual(finishes ? ['Running', 'True'] : [phase, 'False']);
  await cluster.pass(3_000);
  const status = await statusOf('p');
  const { terminated, waiting } = status.containerStatuses[0].state;
  expect([status.phase, (terminated ?? waiting)?.reason, readyOf(status)?.status]).toEqual([phase, reason, 'False']);
  await cluster.idle();
});

test('a Job lasts three seconds, and its later pods one each', async () => {
  const job = '/apis/batch/v1/namespaces/default/jobs';
  const spec = { completions: 3, ttlSecondsAfterFinished: 0, template: template({}, { restartPolicy: 'Never' }) };
  await cluster.api.create(job, { metadata: { name: 'hook' }, spec });
  await cluster.settle();
  const finished: number[] = [];
  for (let second = 1; second <= 4; second++) {
    await cluster.pass(1_000);
    finished.push((await items(cluster, PODS)).filter(({ status }) => status.phase === 'Succeeded').length);
  }
  expect(finished).toEqual([0, 0, 1, 2]);
  await cluster.idle(10_000);
  expect(await cluster.names(job)).toEqual([]);
});

test('a slow status delays no other pod of the node, and keeps its address', async () => {
  const slow = Promise.withResolvers<void>();
  cluster.intercept = ({ path }) => (path.endsWith('/a/status') ? slow.promise : undefined);
  const create = async (name: string) => {
    await cluster.api.create(PODS, { metadata: { name }, spec: template({}, { nodeName: 'simulated-1' }).spec });
    return cluster.settle();
  };
  const runs = [create('a')];
  await vi.waitUntil(() => cluster.calls.some(({ path }) => path.endsWith('/a/status')), 10_000);
  runs.push(create('b'));
  await vi.waitUntil(async () => (await cluster.find(`${PODS}/b`))?.status.phase === 'Running', 10_000);
  slow.resolve();
  await Promise.all(runs);
  await vi.waitUntil(async () => (await cluster.work()).length === 0, 10_000);
  expect([(await statusOf('a')).podIP, (await statusOf('b')).podIP]).toEqual(['244.0.1.2', '244.0.1.3']);
});

test('a pod whose final status is rejected is still deleted', async () => {
  await run('web');
  cluster.intercept = ({ path }) => (path.endsWith('/status') ? 'denied' : undefined);
  await cluster.api.delete(`${PODS}/web`, {});
  await cluster.idle(60_000);
  expect(await cluster.names(PODS)).toEqual([]);
});

test('durations and deadlines end a pod, also across hibernation', async () => {
  await run('slow', { restartPolicy: 'Never' }, { 'gunwale.dev/simulate-duration': '30s' });
  await run('late', { restartPolicy: 'Never', activeDeadlineSeconds: 60 }, simulate('run'));
  const phases = async () => [(await statusOf('slow')).phase, (await statusOf('late')).phase];
  await cluster.pass(29_000);
  expect(await phases()).toEqual(['Running', 'Running']);
  cluster.evict();
  await cluster.pass(1_000);
  expect(await phases()).toEqual(['Succeeded', 'Running']);
  await cluster.idle(30_000);
  expect(await statusOf('late')).toMatchObject({ phase: 'Failed', reason: 'DeadlineExceeded' });
});

test('readiness gates count, and a new image restarts the container', async () => {
  const { conditions } = await run('web', { readinessGates: [{ conditionType: 'example.com/lb' }] });
  expect(readyOf({ conditions })).toMatchObject({ status: 'False', reason: 'ReadinessGatesNotReady' });
  conditions.push({ type: 'example.com/lb', status: 'True' });
  await cluster.api.mergePatch(`${PODS}/web/status`, { status: { conditions } });
  await cluster.settle();
  expect(readyOf(await statusOf('web'))?.status).toBe('True');
  const pod = await cluster.find(`${PODS}/web`);
  pod.spec.containers[0].image = 'new';
  await cluster.api.update(`${PODS}/web`, pod);
  await cluster.idle();
  expect(await statusOf('web')).toMatchObject({
    observedGeneration: 2,
    containerStatuses: [{ image: 'new', restartCount: 1 }],
  });
});

test('deletions finish, and an interrupted task has failed', async () => {
  await run('web');
  await run('task', { restartPolicy: 'Never' }, simulate('run'));
  await cluster.api.mergePatch(`${PODS}/task`, { metadata: { finalizers: ['example.com/keep'] } });
  for (const name of ['web', 'task']) await cluster.api.delete(`${PODS}/${name}`, {});
  await cluster.settle();
  expect(await cluster.names(PODS)).toEqual(['task']);
  expect((await statusOf('task')).phase).toBe('Failed');
  await cluster.idle(60_000);
});

test('the evicted pods of an Unknown node stay Terminating until it is back, and others recover with it', async () => {
  const report = async (status: string) => {
    await cluster.api.mergePatch(`${NODES}/simulated-1/status`, {
      status: { conditions: [{ type: 'Ready', status }] },
    });
    await cluster.settle();
  };
  await run('web');
  await run('agent', { tolerations: [{ operator: 'Exists' }] });
  await report('Unknown');
  await cluster.idle(400_000);
  expect([await cluster.names(PODS), readyOf(await statusOf('agent'))?.status]).toEqual([['agent', 'web'], 'False']);
  expect((await cluster.find(`${PODS}/web`)).metadata.deletionTimestamp).toBeDefined();
  await report('True');
  await cluster.idle();
  expect([await cluster.names(PODS), readyOf(await statusOf('agent'))?.status]).toEqual([['agent'], 'True']);
});

test('a pod whose status is rejected backs off, and holds up no other', async () => {
  const admission = '/apis/admissionregistration.k8s.io/v1';
  const resourceRules = [{ apiGroups: [''], apiVersions: ['v1'], resources: ['pods/status'], operations: ['UPDATE'] }];
  await cluster.api.create(`${admission}/validatingadmissionpolicies`, {
    metadata: { name: 'p' },
    spec: { matchConstraints: { resourceRules }, validations: [{ expression: "object.metadata.name != 'a'" }] },
  });
  await cluster.api.create(`${admission}/validatingadmissionpolicybindings`, {
    metadata: { name: 'p' },
    spec: { policyName: 'p', validationActions: ['Deny'] },
  });
  expect([(await run('a')).phase, (await run('b')).phase]).toEqual(['Pending', 'Running']);
  await cluster.pass(60_000);
  expect(await items(cluster, '/api/v1/namespaces/default/events')).toMatchObject([{ reason: 'FailedSync', count: 8 }]);
});

test('beside a real kube-controller-manager pods still run, and nodes send heartbeats until it leaves', async () => {
  const renewTime = cluster.connection.now().toISOString().replace('Z', '000Z');
  await cluster.api.create('/apis/coordination.k8s.io/v1/namespaces/kube-system/leases', {
    metadata: { name: 'kube-controller-manager' },
    spec: { holderIdentity: 'real', leaseDurationSeconds: 40, renewTime },
  });
  await cluster.settle();
  expect((await run('web')).phase).toBe('Running');
  await cluster.idle(120_000);
  const { status } = await cluster.find(`${NODES}/simulated-0`);
  expect(readyOf(status)).toMatchObject({ status: 'True', lastHeartbeatTime: '2026-11-29T12:00:30Z' });
});
