import { afterAll, expect, test, vi } from 'vitest';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { CORE, container, FAILED, Preview, STARTING, WAITING } from './support.ts';

afterAll(() => vi.useRealTimers());

const timeText = (time: number) => new Date(time).toISOString().replace(/\.\d+/, '');

/** A pod whose status the test writes as a real kubelet would. */
async function keptPod(preview: Preview, spec: JsonObject) {
  await preview.deploy('web', spec, { '': 'keep' });
  await preview.loops.run(1_000);
  const [{ metadata }] = (await preview.loops.find(`${CORE}/pods`)).items;
  const since = timeText(preview.host.now);
  const running = { running: { startedAt: since } };
  const report = (phase: string, status: JsonObject, list = 'containerStatuses') =>
    preview.api.mergePatch(`${CORE}/pods/${metadata.name}/status`, {
      status: {
        phase,
        startTime: since,
        conditions: [{ type: 'Ready', status: 'False', reason: 'ContainersNotReady', lastTransitionTime: since }],
        [list]: [{ name: 'c', image: 'i', ready: false, restartCount: 0, ...status }],
      },
    });
  const event = (type: string, reason: string) =>
    preview.api.create(`${CORE}/events`, {
      metadata: { generateName: 'event-' },
      involvedObject: { kind: 'Pod', namespace: 'default', name: metadata.name, uid: metadata.uid },
      lastTimestamp: timeText(preview.host.now),
      ...{ type, reason, message: 'details' },
    });
  return { running, report, event };
}

test('a container gets the time that its probes allow', async () => {
  const preview = await Preview.start();
  const tcpSocket = { port: 'http' };
  const probes = {
    startupProbe: { tcpSocket, initialDelaySeconds: 100, failureThreshold: 30 },
    readinessProbe: { tcpSocket },
  };
  const pod = await keptPod(preview, container(probes));
  await pod.report('Running', { state: pod.running, started: false });
  expect(await preview.report(90)).toMatch(WAITING);
  expect(await preview.report(350)).toMatch(STARTING);
  await pod.event('Warning', 'Unhealthy');
  expect(await preview.report(20)).toBe('Not ready: Deployment default/web (0 of 1 ready)\n  Unhealthy: details\n');
  await pod.report('Running', { state: { running: { startedAt: timeText(preview.host.now) } }, restartCount: 2 });
  expect(await preview.report()).toMatch(FAILED);
});

test('a pod that its node prepares fails by an event or after ten minutes, but not while it pulls', async () => {
  const preview = await Preview.start();
  const pod = await keptPod(preview, {});
  await pod.report('Pending', { state: { waiting: { reason: 'ContainerCreating' } } });
  await pod.event('Warning', 'DNSConfigForming');
  expect(await preview.report()).toMatch(STARTING);
  await pod.event('Warning', 'FailedMount');
  expect(await preview.report(20)).toMatch(FAILED);
  await pod.event('Normal', 'Pulling');
  expect(await preview.report(20)).toMatch(STARTING);
  const { passes } = preview.loops.counts;
  expect(await preview.report(600)).toMatch(FAILED);
  expect(preview.loops.counts.passes - passes).toBeLessThan(40);
  await preview.report(700);
  expect(await preview.loops.outbox()).toEqual([]);
});
