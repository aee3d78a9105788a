import { beforeEach, expect, test } from 'vitest';
import { formatReport } from '../../../src/local/check.ts';
import type { JsonObject } from '../../../src/machinery/api/object.ts';
import { Clock } from '../../../src/management/check/findings.ts';
import { INGRESSES_PATH } from '../../../src/management/check/ingresses.ts';
import { readReport } from '../../../src/management/check/report.ts';
import { createPod, NS, PODS } from '../controllers/objects.ts';
import type { Cluster } from '../controllers/support.ts';
import { APPS, template, workloadCluster } from '../controllers/workloads/support.ts';

const JOBS = '/apis/batch/v1/namespaces/default/jobs';
let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster({ simulatedNodes: 2 });
});

const container = (rest: JsonObject) => ({ containers: [{ name: 'c', image: 'i', ...rest }] });
const needs = (name: string) => container({ envFrom: [{ secretRef: { name } }] });
const deploy = (resource: string, name: string, pod: JsonObject = {}, spec: JsonObject = {}) =>
  cluster.api.create(`${APPS}/${resource}`, {
    metadata: { name },
    spec: { replicas: 3, selector: { matchLabels: { name } }, template: template({ name }, pod), ...spec },
  });
const job = (name: string, pod: JsonObject, simulate = '', spec: JsonObject = {}) =>
  cluster.api.create(JOBS, {
    metadata: { name },
    spec: {
      backoffLimit: 0,
      ...spec,
      template: {
        ...template({}, { restartPolicy: 'Never', ...pod }),
        metadata: { annotations: { 'gunwale.dev/simulate': simulate } },
      },
    },
  });
const upgrade = (path: string, spec: JsonObject) =>
  cluster.api.mergePatch(`${APPS}/${path}`, { spec: { template: { spec } } });

/** Without the line on simulation, which every report here must have. */
async function reportNow(): Promise<string> {
  const { simulated, ...rest } = await readReport((path) => cluster.find(path), {
    clock: new Clock(cluster.connection.now().getTime()),
  });
  expect(simulated).toBe(true);
  return formatReport(rest);
}

async function report(): Promise<string> {
  await cluster.settle();
  await cluster.pass(10_000);
  return reportNow();
}

test('what is ready, finished, running or held back on purpose is not reported', async () => {
  await deploy('deployments', 'web');
  await deploy('deployments', 'off', {}, { replicas: 0 });
  await deploy('statefulsets', 'db', {}, { updateStrategy: { rollingUpdate: { partition: 2 } } });
  await deploy('daemonsets', 'agent', {}, { updateStrategy: { type: 'OnDelete' } });
  await Promise.all([job('done', {}), job('long', {}, 'run'), job('later', {}, '', { suspend: true })]);
  expect(await report()).toBe('');
  for (const path of ['statefulsets/db', 'daemonsets/agent']) await upgrade(path, container({ image: 'new' }));
  expect(await report()).toBe('');
});

test('each workload that is not ready appears once, with its cause', async () => {
  await deploy('deployments', 'upgraded');
  await cluster.settle();
  await upgrade('deployments/upgraded', container({ image: 'i:' }));
  await deploy('deployments', 'root', { securityContext: { runAsNonRoot: true, runAsUser: 0 } });
  await deploy('deployments', 'account', { serviceAccountName: 'absent' });
  await deploy('deployments', 'rejected', { os: { name: 'windows' } }, { replicas: 1 });
  await deploy('statefulsets', 'account', { serviceAccountName: 'absent' });
  await deploy('statefulsets', 'rejected', { os: { name: 'windows' } });
  await deploy('daemonsets', 'probe', container({ readinessProbe: { tcpSocket: { port: 'web' } } }));
  await job('failing', {}, 'fail');
  await createPod(cluster, 'bare', { nodeSelector: { absent: 'label' } });
  expect(await report()).toMatchInlineSnapshot(`
    "Not ready: Deployment default/account (0 of 3 ready)
      FailedCreate: pods "account-6dc68556bc-" is forbidden: error looking up service account default/absent: serviceaccount "absent" not found
    Not ready: Deployment default/rejected (0 of 1 ready)
      PodOSNotSupported: Failed to admit pod as the OS field doesn't match node OS
    Not ready: Deployment default/root (0 of 3 ready)
      CreateContainerConfigError: container's runAsUser breaks non-root policy (container: c)
    Not ready: Deployment default/upgraded (rollout incomplete)
      InvalidImageName: Failed to apply default image tag "i:": couldn't parse image name "i:": invalid reference format
    Not ready: StatefulSet default/account (0 of 3 ready)
      FailedCreate: Create Pod account-0 in StatefulSet account failed error: pods "account-0" is forbidden: error looking up service account default/absent: serviceaccount "absent" not found
    Not ready: StatefulSet default/rejected (0 of 3 ready)
      PodOSNotSupported: Failed to admit pod as the OS field doesn't match node OS
    Not ready: DaemonSet default/probe (0 of 2 ready)
      Unhealthy: a probe of container c names the port "web", which the container does not declare
    Not ready: Job default/failing (failed)
      BackoffLimitExceeded: Job has reached the specified backoff limit
      Error: container c exited with code 1
    Not ready: Pod default/bare (not ready)
      Unschedulable: 0/2 nodes are available: 2 node(s) didn't match Pod's node affinity/selector. no new claims to deallocate, preemption: 0/2 nodes are available: 2 Preemption is not helpful for scheduling.
    "
  `);
});

test('a Job that cannot end is reported before its pod exists, and a claim names the volume that it lacks', async () => {
  await job('proxy', container({ restartPolicy: 'Always' }));
  const spec = { volumeName: 'absent', accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  await cluster.api.create(`${NS}/persistentvolumeclaims`, { metadata: { name: 'data' }, spec });
  const first = await reportNow();
  expect(first).toMatch(/Job default\/proxy \(cannot complete\)\n {2}the pod never ends.*waits for the volume absent/s);
  expect(await report()).toBe(first);
});

test('a warning outlasts its pod, but not its cause', async () => {
  for (const name of ['late', 'mended', 'removed']) await deploy('deployments', name, needs(name));
  await job('hook', needs('late'), '', { ttlSecondsAfterFinished: 0 });
  expect((await report()).match(/not found/g)).toHaveLength(4);
  await cluster.api.create(`${NS}/secrets`, { metadata: { name: 'late' } });
  await upgrade('deployments/mended', container({}));
  await cluster.settle();
  for (const name of ['late', 'removed']) await cluster.api.delete(`${APPS}/deployments/${name}`, {});
  expect(await report()).toBe(`Warning: Deployment default/removed
  Failed: Error: secret "removed" not found
Warning: Job default/hook
  Failed: Error: secret "late" not found
`);
});

test("a CronJob's failed run counts until a later one succeeds", async () => {
  const path = '/apis/batch/v1/namespaces/default/cronjobs';
  const runs = (simulate: string) => {
    const metadata = { annotations: { 'gunwale.dev/simulate': simulate } };
    return {
      schedule: '* * * * *',
      jobTemplate: { spec: { backoffLimit: 0, template: { ...template({}, { restartPolicy: 'Never' }), metadata } } },
    };
  };
  await cluster.api.create(path, { metadata: { name: 'cron' }, spec: runs('fail') });
  await cluster.settle();
  await cluster.pass(60_000);
  expect(await report()).toMatch(/^Not ready: Job default\/cron-/);
  await cluster.api.mergePatch(`${path}/cron`, { spec: runs('') });
  await cluster.pass(60_000);
  expect([await report(), (await cluster.names(JOBS)).length]).toEqual(['', 2]);
});

test("a pod's text cannot add a line or control the terminal", async () => {
  await createPod(cluster, 'p');
  await cluster.api.mergePatch(`${PODS}/p/status`, {
    status: { phase: 'Failed', reason: 'A', message: 'b\n::error::\u001b[2J' },
  });
  expect(await report()).toBe('Not ready: Pod default/p (failed)\n  A: b ::error::\\u001b[2J\n');
});

test('Ingresses are listed by host, and those that nothing serves by their cause', async () => {
  const hostname = (label: string) => ({ hostname: `${label}-0123456789ab-default.apps.example` });
  const ingress = (name: string, ingressClassName: string, hosts: string[], addresses: JsonObject[] = []) => ({
    metadata: { namespace: 'default', name, uid: name },
    spec: { ingressClassName, rules: hosts.map((host) => ({ host })) },
    status: { loadBalancer: { ingress: addresses } },
  });
  const items = [
    ingress('web', 'gunwale', ['a.example', 'a.example', ''], [hostname('a'), hostname('b')]),
    ingress('other', 'nginx', ['a.example'], [{ hostname: 'lb.example' }]),
    ingress('simulated', 'gunwale', [], [{ ip: '198.18.0.1' }]),
    ingress('edited', 'gunwale', ['new.example', 'a.example'], [hostname('a')]),
  ];
  const found = await readReport(async (path) => (path.startsWith(INGRESSES_PATH) ? { items } : cluster.find(path)));
  expect(found.notReady).toEqual([]);
  expect(formatReport(found).split('\n')).toEqual([
    'Warning: Ingress default/simulated',
    expect.stringMatching(/^ {2}NoAddress: .*ingress is off/),
    'Warning: Ingress default/edited',
    expect.stringMatching(/^ {2}NoAddress: /),
    'Ingress default/web (a.example): https://a-0123456789ab-default.apps.example/',
    'Ingress default/web: https://b-0123456789ab-default.apps.example/',
    expect.stringMatching(/^Simulated: No container runs/),
    '',
  ]);
});

test('claims, autoscalers and resizes that do not work are warned of, and a Job that cannot end says why', async () => {
  const claim = (name: string, spec: JsonObject = {}) =>
    cluster.api.create(`${NS}/persistentvolumeclaims`, {
      metadata: { name },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } }, ...spec },
    });
  const autoscaler = (name: string) =>
    cluster.api.create('/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers', {
      metadata: { name },
      spec: { scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name }, maxReplicas: 5 },
    });
  const mounts = (...names: string[]) => ({
    volumes: names.map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
  });
  await Promise.all([
    claim('unused'),
    claim('used'),
    claim('selective', { selector: {} }),
    claim('lost', { storageClassName: 'gp3' }),
  ]);
  await createPod(cluster, 'user', { ...mounts('used', 'selective'), resources: { requests: { cpu: '1' } } });
  await deploy('deployments', 'bare');
  await deploy('deployments', 'sound', container({ resources: { requests: { cpu: '1' } } }));
  for (const name of ['absent', 'bare', 'sound']) await autoscaler(name);
  await job('task', {
    containers: [
      { name: 'c', image: 'i' },
      { name: 'proxy', image: 'i', restartPolicy: 'Always' },
    ],
  });
  await cluster.settle();
  await cluster.pass(30_000);
  await cluster.api.mergePatch(`${PODS}/user/resize`, { spec: { resources: { requests: { cpu: '32' } } } });
  await cluster.settle();
  const { notReady, warnings } = await readReport((path) => cluster.find(path));
  expect(warnings.map(({ kind, name, reason }) => `${kind} ${name}: ${reason}`)).toEqual([
    'HorizontalPodAutoscaler absent: FailedGetScale',
    'HorizontalPodAutoscaler bare: MissingResourceRequest',
    'PersistentVolumeClaim lost: ProvisioningFailed',
    'PersistentVolumeClaim selective: ProvisioningFailed',
    'PersistentVolumeClaim unused: Pending',
    'Pod user: ResizeDeferred',
  ]);
  expect(notReady).toMatchObject([
    { name: 'task', causes: [expect.stringContaining('proxy has restartPolicy Always')] },
  ]);
});
