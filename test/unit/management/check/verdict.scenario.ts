import { afterAll, expect, test, vi } from 'vitest';
import { readReport } from '../../../../src/management/check/report.ts';
import { CORE, container, Preview, STARTING, WAITING } from './support.ts';

afterAll(() => vi.useRealTimers());

const DEVICES = '/apis/resource.k8s.io/v1';
const titles = (report: string) => report.match(/^\S.*/gm) ?? [];

test('a Job waits after a failure that its policy ignores, and is open after one that counts', async () => {
  const preview = await Preview.start();
  const script = { '': 'fail', 'exit-code': '42', failures: '2' };
  const podFailurePolicy = { rules: [{ action: 'Ignore', onExitCodes: { operator: 'In', values: [42] } }] };
  await preview.job('flaky', {}, script, { backoffLimit: 0, podFailurePolicy });
  await preview.job('counted', {}, script);
  expect(await preview.report(8)).toMatchInlineSnapshot(`
    "Not ready: Job default/counted (not running, still starting)
      Error: container c exited with code 42
    Waiting: Job default/flaky (in progress)
      it will try again, because its podFailurePolicy ignores the failure
      Error: container c exited with code 42
    "
  `);
  expect(await preview.report(120)).toBe('');
});

test('a pod waits for a device that another will release, and fails where there is none', async () => {
  const preview = await Preview.start();
  await preview.api.create(`${DEVICES}/deviceclasses`, {
    metadata: { name: 'gpu' },
    spec: { extendedResourceName: 'example.com/gpu' },
  });
  const gpu = container({ resources: { limits: { 'example.com/gpu': '1' } } });
  await preview.job('train', gpu, { duration: '1m' }, { completions: 3, parallelism: 3 });
  expect(await preview.report()).toMatch(
    /^Not ready: Job default\/train.*\n {2}NoResourceSlices: .*apply a ResourceSlice/s,
  );
  await preview.api.create(`${DEVICES}/resourceslices`, {
    metadata: { name: 'simulated-0' },
    spec: {
      driver: 'gpu.example.com',
      nodeName: 'simulated-0',
      pool: { name: 'simulated-0', generation: 1, resourceSliceCount: 1 },
      devices: [{ name: 'gpu-0' }, { name: 'gpu-1' }],
    },
  });
  expect(await preview.report()).toMatchInlineSnapshot(`
    "Waiting: Job default/train (in progress)
      a pod waits for its turn, until other pods have finished
    "
  `);
  await preview.job('next', gpu);
  expect(titles(await preview.report())).toEqual(
    ['next', 'train'].map((name) => `Waiting: Job default/${name} (in progress)`),
  );
  expect(await preview.report(200)).toBe('');
});

test('a pod waits for CPUs only if it could fit, and only while a pod that ends holds some', async () => {
  const preview = await Preview.start({ simulatedNodes: 1 });
  const asks = (cpu: number) => container({ resources: { requests: { cpu: `${cpu}` } } });
  await preview.deploy('resident', asks(20));
  await preview.job('holder', asks(10), { duration: '1m' });
  expect(await preview.report()).toBe('');
  for (const cpu of [10, 20, 64]) await preview.deploy(`needs-${cpu}`, asks(cpu));
  const states = async (seconds: number) =>
    titles(await preview.report(seconds)).map((one) => one.replace(/ Deployment default\/| \(.*/g, ''));
  expect(await states(10)).toEqual(['Not ready:needs-64', 'Waiting:needs-10', 'Waiting:needs-20']);
  expect(await states(60)).toEqual(['Not ready:needs-20', 'Not ready:needs-64']);
});

test('a Job waits for the quota that another holds', async () => {
  const preview = await Preview.start();
  await preview.api.create(`${CORE}/resourcequotas`, { metadata: { name: 'one' }, spec: { hard: { pods: '1' } } });
  await preview.job('first', {}, { duration: '2m' });
  expect(await preview.report()).toBe('');
  await preview.job('second');
  expect(await preview.report(40)).toMatch(/^Waiting: Job default\/second.*exceeded quota/s);
});

test('what nothing will ever start fails, with the reason', async () => {
  const preview = await Preview.start();
  await preview.deploy('batch', { schedulerName: 'batch-scheduler' });
  await preview.deploy('claim', { resourceClaims: [{ name: 'gpu', resourceClaimName: 'absent' }] });
  await preview.deploy('windows', { os: { name: 'windows' } });
  await preview.deploy('windows', { os: { name: 'windows' } }, {}, {}, 'statefulsets');
  await preview.job('managed', {}, {}, { managedBy: 'example.com/queue' });
  expect(await preview.report(6)).toContain('Deployment default/batch (0 of 1 ready, still starting)\n  NoScheduler');
  expect(await preview.report(40)).toMatchInlineSnapshot(`
    "Not ready: Deployment default/batch (0 of 1 ready)
      NoScheduler: no scheduler named "batch-scheduler" has placed the pod. Run that scheduler on a real node, or remove schedulerName
    Not ready: Deployment default/claim (0 of 1 ready)
      the pod waits for a ResourceClaim to exist, or for its devices to be ready: absent
      NoResourceSlices: the cluster has no ResourceSlices, so no node offers devices. A driver publishes them on real nodes. On simulated nodes, apply a ResourceSlice yourself
    Not ready: Deployment default/windows (0 of 1 ready)
      PodOSNotSupported: Failed to admit pod as the OS field doesn't match node OS
    Not ready: StatefulSet default/windows (0 of 1 ready)
      PodOSNotSupported: Failed to admit pod as the OS field doesn't match node OS
    Not ready: Job default/managed (not running)
      its controller "example.com/queue" has not started it. Run that controller on a real node, or remove managedBy
    "
  `);
});

test('a rollout that its own spec holds back is waiting', async () => {
  const preview = await Preview.start();
  await preview.deploy('slow', {}, {}, { replicas: 2, minReadySeconds: 300 }, 'statefulsets');
  await preview.deploy('paused', {}, {}, { paused: true });
  expect(await preview.report(120)).toMatchInlineSnapshot(`
    "Waiting: Deployment default/paused (0 of 1 ready)
      its rollout is paused
    Waiting: StatefulSet default/slow (1 of 2 ready)
      its pods must stay ready for 300 s (minReadySeconds)
    "
  `);
});

test('with strict probes, a slow start is waited for, and the readiness probe gets its time after it', async () => {
  const preview = await Preview.start({ strictSimulation: true });
  const tcpSocket = { port: 'http' };
  const startupProbe = { tcpSocket, initialDelaySeconds: 195 };
  await preview.deploy('web', container({ startupProbe, readinessProbe: { tcpSocket, successThreshold: 3 } }));
  const reports = [await preview.report(190), await preview.report(20), await preview.report(40)];
  expect(reports).toEqual([expect.stringMatching(WAITING), expect.stringMatching(STARTING), '']);
});

test('the pods of stopped nodes fail the report, whatever their Deployment last said', async () => {
  const preview = await Preview.start();
  await preview.deploy('web');
  expect(await preview.report()).toBe('');
  await preview.host.update('shop', { settings: { simulatedNodes: 0 } });
  await preview.loops.run(1_000);
  expect((await readReport((path) => preview.loops.find(path))).notReady).toEqual([
    {
      kind: 'Deployment',
      namespace: 'default',
      name: 'web',
      status: 'not ready',
      causes: [expect.stringMatching(/^SimulationStopped/)],
    },
  ]);
});
