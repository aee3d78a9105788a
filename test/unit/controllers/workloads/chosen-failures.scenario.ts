import { beforeEach, expect, test } from 'vitest';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { createPod, NODES, NS, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { APPS, items, template, workloadCluster } from './support.ts';

const JOBS = '/apis/batch/v1/namespaces/default/jobs';
let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster({ simulatedNodes: 2 });
});

const script = (behavior: string, rest: Record<string, string> = {}) => ({
  annotations: {
    'gunwale.dev/simulate': behavior,
    ...Object.fromEntries(Object.entries(rest).map(([key, value]) => [`gunwale.dev/simulate-${key}`, value])),
  },
});

async function runJob(metadata: JsonObject, spec: JsonObject = {}, pod: JsonObject = {}): Promise<string[]> {
  const own = { ...template({}, { restartPolicy: 'Never', ...pod }), metadata };
  await cluster.api.create(JOBS, { metadata: { name: 'task' }, spec: { ...spec, template: own } });
  await cluster.idle(900_000);
  const { conditions = [], failed = 0 } = (await cluster.find(`${JOBS}/task`)).status;
  return [conditions.at(-1)?.reason ?? 'active', `${failed} failed`];
}

const statusOf = async (name: string) => (await cluster.find(`${PODS}/${name}`)).status;
const policy = (action: string) => ({
  podFailurePolicy: { rules: [{ action, onExitCodes: { operator: 'In', values: [42] } }] },
});
const twice = script('fail', { 'exit-code': '42', failures: '2' });
const ON_FAILURE = { restartPolicy: 'OnFailure' };
const INDEXED = { completionMode: 'Indexed', completions: 3, parallelism: 3, backoffLimitPerIndex: 2 };

test.each<[string, Parameters<typeof runJob>, string[]]>([
  ['a policy fails it', [twice, policy('FailJob')], ['PodFailurePolicy', '1 failed']],
  [
    'a policy ignores the failures',
    [twice, { ...policy('Ignore'), backoffLimit: 0 }],
    ['CompletionsReached', '0 failed'],
  ],
  ['its third pod succeeds', [twice], ['CompletionsReached', '2 failed']],
  ['two of its parallel pods fail', [twice, { completions: 4, parallelism: 4 }], ['CompletionsReached', '2 failed']],
  ['each index fails twice', [twice, INDEXED], ['CompletionsReached', '6 failed']],
  ['its limit comes first', [twice, { backoffLimit: 1 }], ['BackoffLimitExceeded', '2 failed']],
  ['its container is restarted', [twice, {}, ON_FAILURE], ['CompletionsReached', '0 failed']],
  [
    'a crash loop reaches a high limit',
    [script('fail'), { backoffLimit: 10 }, ON_FAILURE],
    ['BackoffLimitExceeded', '1 failed'],
  ],
  [
    'its deadline comes before that limit',
    [script('fail'), { backoffLimit: 10, activeDeadlineSeconds: 600 }, ON_FAILURE],
    ['DeadlineExceeded', '1 failed'],
  ],
  [
    'a short deadline comes before the default limit',
    [script('fail'), { activeDeadlineSeconds: 20 }, ON_FAILURE],
    ['DeadlineExceeded', '1 failed'],
  ],
  ['it has no real limit', [script('fail'), { backoffLimit: 2 ** 31 - 1 }, ON_FAILURE], ['active', '0 failed']],
  [
    'a proxy keeps running',
    [script('run', { container: 'proxy' }), {}, { containers: ['c', 'proxy'].map((name) => ({ name, image: 'i' })) }],
    ['active', '0 failed'],
  ],
])('a Job: %s', async (_, given, expected) => {
  expect(await runJob(...given)).toEqual(expected);
});

test('each of many Jobs counts its own failures', async () => {
  const own = { ...template({}, { restartPolicy: 'Never' }), metadata: script('fail', { failures: '1' }) };
  for (let i = 0; i < 80; i++)
    await cluster.api.create(JOBS, { metadata: { name: `task-${i}` }, spec: { backoffLimit: 1, template: own } });
  await cluster.idle(900_000);
  const counts = (await items(cluster, JOBS)).map(({ status }) => `${status.failed} ${status.succeeded}`);
  expect(counts).toEqual(Array(80).fill('1 1'));
});

test("an annotation on a CronJob's Job template gets a warning", async () => {
  const jobTemplate = { metadata: script('fail'), spec: { template: template({}, { restartPolicy: 'Never' }) } };
  const body = JSON.stringify({ metadata: { name: 'daily' }, spec: { schedule: '@daily', jobTemplate } });
  const init = { method: 'POST', headers: { 'Content-Type': 'application/json' }, body };
  const response = await cluster.connection.api(new Request(`https://a${JOBS.replace('jobs', 'cronjobs')}`, init));
  expect(response.headers.get('Warning')).toContain('it belongs in the metadata of the pod template');
});

test('a pod that is created again under its name succeeds at the third time', async () => {
  const phases: string[] = [];
  for (let attempt = 0; attempt < 3; attempt++) {
    await createPod(cluster, 'p', { restartPolicy: 'Never' }, twice);
    await cluster.idle(10_000);
    phases.push((await statusOf('p')).phase);
    await cluster.api.delete(`${PODS}/p`, {});
    cluster.evict();
  }
  expect(phases).toEqual(['Failed', 'Failed', 'Succeeded']);
});

test('a container that lacks memory says so, and recovers when the annotation goes', async () => {
  await createPod(cluster, 'p', {}, script('oom'));
  await cluster.idle(10_000);
  expect((await statusOf('p')).containerStatuses[0]).toMatchObject({
    state: { waiting: { reason: 'CrashLoopBackOff' } },
    lastState: { terminated: { reason: 'OOMKilled', exitCode: 137 } },
  });
  await cluster.api.mergePatch(`${PODS}/p`, { metadata: { annotations: null } });
  await cluster.idle(10_000);
  expect((await statusOf('p')).containerStatuses[0]).toMatchObject({ ready: true, restartCount: 7 });
});

test('a pull fails a number of times, and then the pod starts without a restart', async () => {
  await createPod(cluster, 'p', {}, script('fail-pull', { failures: '5' }));
  await cluster.settle();
  await cluster.pass(4_000);
  expect((await statusOf('p')).containerStatuses[0].state.waiting.reason).toBe('ImagePullBackOff');
  expect(await cluster.events()).toContain('Failed: Error: ImagePullBackOff');
  await cluster.idle(10_000);
  expect((await statusOf('p')).containerStatuses[0]).toMatchObject({ ready: true, restartCount: 0 });
});

test.each([
  [script('fail', { 'exit-code': '0' }), 'must be a number from 1 to 255'],
  [script('oom', { 'exit-code': '3' }), 'needs gunwale.dev/simulate: fail'],
  [script('fail', { failures: '101' }), 'must be a number from 0 to 100'],
  [script('', { failures: '1' }), 'needs gunwale.dev/simulate: fail, oom, fail-pull or unhealthy'],
  [script('fail', { container: 'c, other' }), 'must name containers'],
])('%j holds the pod, and its writer is told', async (metadata, message) => {
  const body = JSON.stringify({ metadata: { name: 'p', ...metadata }, spec: template().spec });
  const headers = { 'Content-Type': 'application/json' };
  const response = await cluster.connection.api(new Request(`https://a${PODS}`, { method: 'POST', headers, body }));
  expect(response.headers.get('Warning')).toContain(message);
  await cluster.idle(10_000);
  expect((await statusOf('p')).containerStatuses[0].state.waiting.message).toContain(message);
});

test.each([
  [{ 'gunwale.dev/simulate': 'fail' }, {}, 'it belongs in the metadata of the pod template'],
  [{}, { 'gunwale.dev/simulate-exitcode': '1' }, 'gunwale.dev/simulate-exitcode is unknown'],
  [{ 'gunwale.dev/simulate-load': 'cpu=2' }, {}, 'has no effect without --simulated-metrics'],
  [{ 'gunwale.dev/simulate-load': '2' }, {}, 'must be amounts such as'],
  [{}, { 'gunwale.dev/simulate-container': 'c' }, 'has no effect without gunwale.dev/simulate or'],
  [{}, { 'gunwale.dev/simulate-usage': 'proxy/cpu=1' }, 'names the container proxy'],
])('a Deployment with %j, and %j in its template, gets a warning', async (annotations, ofPods, message) => {
  const labels = { app: 'web' };
  const body = JSON.stringify({
    metadata: { name: 'web', annotations },
    spec: { selector: { matchLabels: labels }, template: { ...template(), metadata: { labels, annotations: ofPods } } },
  });
  const init = { method: 'POST', headers: { 'Content-Type': 'application/json' }, body };
  const response = await cluster.connection.api(new Request(`https://a${APPS}/deployments`, init));
  expect([response.status, response.headers.get('Warning')]).toEqual([201, expect.stringContaining(message)]);
});

test('a pod stays for its preStop hook as a terminating endpoint, unless a second deletion is in a hurry', async () => {
  const containers = [{ name: 'c', image: 'i', lifecycle: { preStop: { sleep: { seconds: 120 } } } }];
  const labels = { app: 'web' };
  await cluster.api.create(`${NS}/services`, {
    metadata: { name: 'web' },
    spec: { selector: labels, ports: [{ port: 80 }] },
  });
  for (const name of ['a', 'b'])
    await createPod(cluster, name, { containers, terminationGracePeriodSeconds: 150 }, { labels });
  await cluster.idle(10_000);
  for (const name of ['a', 'b']) await cluster.api.delete(`${PODS}/${name}`, {});
  await cluster.settle();
  await cluster.pass(60_000);
  const slices = await items(cluster, '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices');
  const terminating = { conditions: { ready: false, serving: true, terminating: true } };
  expect(slices.find(({ metadata }) => metadata.name.startsWith('web')).endpoints).toMatchObject([
    terminating,
    terminating,
  ]);
  await cluster.api.delete(`${PODS}/b`, { gracePeriodSeconds: 5 });
  await cluster.settle();
  cluster.evict();
  await cluster.pass(59_000);
  expect(await cluster.names(PODS)).toEqual(['a']);
  await cluster.idle(60_000);
  expect(await cluster.names(PODS)).toEqual([]);
});

test("a StatefulSet's pod on an unreachable node is replaced only once the node is out of service", async () => {
  await cluster.api.create(`${APPS}/statefulsets`, {
    metadata: { name: 'db' },
    spec: { selector: { matchLabels: { app: 'web' } }, template: template() },
  });
  await cluster.idle(10_000);
  const { metadata, spec } = await cluster.find(`${PODS}/db-0`);
  const node = `${NODES}/${spec.nodeName}`;
  await cluster.api.mergePatch(`${node}/status`, { status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } });
  await cluster.api.delete(`${PODS}/db-0`, {});
  await cluster.idle(900_000);
  expect((await cluster.find(`${PODS}/db-0`)).metadata.uid).toBe(metadata.uid);
  const taints = [
    ...(await cluster.find(node)).spec.taints,
    { key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' },
  ];
  await cluster.api.mergePatch(node, { spec: { taints } });
  await cluster.idle(900_000);
  const replaced = await cluster.find(`${PODS}/db-0`);
  expect([replaced.spec.nodeName === spec.nodeName, replaced.status.phase]).toEqual([false, 'Running']);
});
