import { describe, expect, test } from 'vitest';
import type { Tree } from '../../../e2e/api.ts';
import type { Driver } from '../../../node/kubelet/lifecycle.ts';
import { alignedWith, runProbes, type Timelines } from '../../../node/kubelet/probes.ts';
import recorded from '../../../node/kubelet/testdata/probes.json' with { type: 'json' };
import { createPod, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { revisionOf, workloadCluster } from './support.ts';

const SIMULATE = 'gunwale.dev/simulate';
const probe = (rest: object = {}) => ({ exec: { command: ['true'] }, ...rest });

async function withPod(strictSimulation: boolean, probes: object, annotations: object = {}): Promise<Cluster> {
  const cluster = await workloadCluster({ simulatedNodes: 1, strictSimulation });
  await createPod(cluster, 'p', { containers: [{ name: 'c', image: 'i', ...probes }] }, { annotations });
  await cluster.settle();
  return cluster;
}

const statusOf = async (cluster: Cluster): Promise<Tree> => (await cluster.find(`${PODS}/p`)).status;
const containerOf = async (cluster: Cluster): Promise<Tree> => (await statusOf(cluster)).containerStatuses[0];
const probeEvents = async (cluster: Cluster): Promise<string[]> =>
  (await cluster.events()).filter((line) => /^(Unhealthy|Killing)/.test(line)).sort();

async function annotate(cluster: Cluster, value: string | null): Promise<void> {
  await cluster.api.mergePatch(`${PODS}/p`, { metadata: { annotations: { [SIMULATE]: value } } });
  await cluster.settle();
}

/** Whether the container is ready after each of these waits, in seconds. The loops lose their memory before each. */
async function readiness(cluster: Cluster, ...waits: number[]): Promise<boolean[]> {
  const found: boolean[] = [];
  for (const seconds of waits) {
    cluster.evict();
    await cluster.pass(seconds * 1000);
    found.push((await containerOf(cluster)).ready);
  }
  return found;
}

/** The recording comes from a real kubelet: see test/node/kubelet-probes.slow.ts. */
test("strict probes follow a real kubelet's recording", async () => {
  const cluster = await workloadCluster({ simulatedNodes: 1, strictSimulation: true });
  const send: Driver['send'] = (method, path, body) =>
    method === 'GET' ? cluster.find(path) : cluster.api.create(path, body as Tree);
  const wait = () => cluster.settle().then(() => cluster.pass(1_000));
  const now = () => cluster.connection.now().getTime();
  const found = await runProbes({ send, wait, now }, { namespace: 'default', nodeName: 'simulated-0', image: 'i' });
  const aligned = Object.entries(found).map(([name, one]) => [name, alignedWith((recorded as Timelines)[name]!, one)]);
  expect(Object.fromEntries(aligned)).toEqual(recorded);
  await cluster.idle(120_000);
});

describe('with strict simulation', () => {
  test('a container runs, starts and becomes ready, each at its time and with one write', async () => {
    const cluster = await withPod(true, {
      startupProbe: probe({ initialDelaySeconds: 25 }),
      readinessProbe: probe({ initialDelaySeconds: 42, periodSeconds: 5, successThreshold: 3 }),
    });
    const { startTime } = await statusOf(cluster);
    const [state, writes] = [{ running: { startedAt: startTime } }, cluster.calls.length];
    const readyOf = async () => (await statusOf(cluster)).conditions.find(({ type }: Tree) => type === 'Ready');
    await cluster.pass(29_000);
    expect(await containerOf(cluster)).toMatchObject({ state, started: false, ready: false });
    await cluster.pass(1_000);
    expect(await containerOf(cluster)).toMatchObject({ state, started: true, ready: false });
    expect(await readyOf()).toMatchObject({ reason: 'ContainersNotReady', lastTransitionTime: startTime });
    expect(await readiness(cluster, 24, 1)).toEqual([false, true]);
    expect(Date.parse((await readyOf()).lastTransitionTime) - Date.parse(startTime)).toBe(55_000);
    await cluster.idle(60_000);
    const written = cluster.calls.slice(writes).filter(({ method }) => method !== 'GET');
    expect(written.map(({ path }) => path)).toEqual([`${PODS}/p/status`, `${PODS}/p/status`]);
  });

  test('thresholds count from a change of the annotation', async () => {
    const cluster = await withPod(true, { readinessProbe: probe({ failureThreshold: 4, successThreshold: 2 }) });
    expect(await readiness(cluster, 9, 1, 595)).toEqual([false, true, true]);
    await annotate(cluster, 'unready');
    expect([await probeEvents(cluster), await readiness(cluster, 34, 1, 600)]).toEqual([[], [true, false, false]]);
    await annotate(cluster, null);
    expect(await readiness(cluster, 9, 1)).toEqual([false, true]);
    expect(await probeEvents(cluster)).toHaveLength(1);
    await cluster.idle(120_000);
  });

  test('a container that recovers below the threshold is not killed', async () => {
    const cluster = await withPod(true, { livenessProbe: probe() }, { [SIMULATE]: 'unhealthy' });
    await cluster.pass(25_000);
    await annotate(cluster, null);
    await cluster.idle(120_000);
    expect(await containerOf(cluster)).toMatchObject({ ready: true, restartCount: 0 });
    expect(await probeEvents(cluster)).toEqual([expect.stringContaining('Unhealthy: Liveness probe failed')]);
  });

  test('each restart is probed anew', async () => {
    const annotations = { [SIMULATE]: 'unhealthy', 'gunwale.dev/simulate-failures': '2' };
    const startupProbe = probe({ failureThreshold: 2, terminationGracePeriodSeconds: 5 });
    const cluster = await withPod(true, { startupProbe }, annotations);
    expect(await readiness(cluster, 49, 1)).toEqual([false, true]);
    expect(await containerOf(cluster)).toMatchObject({ restartCount: 2, lastState: { terminated: { exitCode: 137 } } });
    await cluster.idle(120_000);
  });

  test('a probe with an unknown port has no result, and so kills nothing', async () => {
    const cluster = await withPod(true, { livenessProbe: { tcpSocket: { port: 'web' } } }, { [SIMULATE]: 'unhealthy' });
    await cluster.idle(600_000);
    expect(await containerOf(cluster)).toMatchObject({ ready: true, restartCount: 0 });
  });

  test('the largest numbers set no timer', async () => {
    const most = 2 ** 31 - 1;
    const cluster = await withPod(true, { readinessProbe: probe({ periodSeconds: most, successThreshold: most }) });
    await cluster.idle(120_000);
    expect(await containerOf(cluster)).toMatchObject({ started: true, ready: false });
  });
});

test('without strict simulation probes pass at once, and turning it on takes nothing back', async () => {
  const slow = probe({ initialDelaySeconds: 600 });
  const cluster = await withPod(false, { startupProbe: slow, readinessProbe: slow, livenessProbe: slow });
  const status = await statusOf(cluster);
  expect(status.containerStatuses).toMatchObject([{ started: true, ready: true }]);
  await cluster.restart({ strictSimulation: true });
  await cluster.pass(3_600_000);
  expect(await statusOf(cluster)).toEqual(status);
});

describe.each([false, true])('with strict simulation %s, a probe that fails for good stops writing:', (isStrict) => {
  async function settled(probes: object, behavior: string): Promise<Cluster> {
    const cluster = await withPod(isStrict, probes, { [SIMULATE]: behavior });
    await cluster.idle(isStrict ? 120_000 : 0);
    const revision = await revisionOf(cluster);
    await cluster.restart();
    await cluster.idle(600_000);
    expect(await revisionOf(cluster)).toBe(revision);
    return cluster;
  }

  test('readiness', async () => {
    const cluster = await settled({ readinessProbe: probe(), livenessProbe: probe() }, 'unready');
    expect(await containerOf(cluster)).toMatchObject({ started: true, ready: false, restartCount: 0 });
    expect(await probeEvents(cluster)).toEqual([
      `Unhealthy: Readiness probe failed: container c has the annotation ${SIMULATE}: unready`,
    ]);
  });

  test('liveness', async () => {
    const cluster = await settled({ livenessProbe: probe() }, 'unhealthy');
    expect(await containerOf(cluster)).toMatchObject({ state: { waiting: { reason: 'CrashLoopBackOff' } } });
    expect(await probeEvents(cluster)).toEqual([
      'Killing: Container c failed liveness probe, will be restarted',
      `Unhealthy: Liveness probe failed: container c has the annotation ${SIMULATE}: unhealthy`,
    ]);
  });
});

test.each([
  [{}, true],
  [{ livenessProbe: probe() }, false],
])('the writer of an unhealthy pod with the probes %j is warned: %s', async (probes, isWarned) => {
  const cluster = await workloadCluster();
  const spec = { containers: [{ name: 'c', image: 'i', ...probes }] };
  const body = JSON.stringify({ metadata: { name: 'p', annotations: { [SIMULATE]: 'unhealthy' } }, spec });
  const init = { method: 'POST', body, headers: { 'Content-Type': 'application/json' } };
  const { status, headers } = await cluster.connection.api(new Request(`https://a${PODS}`, init));
  expect([status, /fails no probe/.test(headers.get('Warning') ?? '')]).toEqual([201, isWarned]);
});
