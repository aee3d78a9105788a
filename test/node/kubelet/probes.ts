/** Pods with probes, and when each step of theirs happens. A command does on a real node what the annotations ask of a simulated one. */
import type { JsonObject as Spec } from '../../../src/machinery/api/object.ts';
import type { Tree } from '../../e2e/api.ts';
import type { Driver } from './lifecycle.ts';

/** A real container takes a moment to start. It is less than half of a probe's default period. */
const TOLERANCE_SECONDS = 4;
const OBSERVED_SECONDS = 55;
const CREATION_GAP_SECONDS = 3;

export function probeCases(image: string): Record<string, { script?: Record<string, string>; spec: Spec }> {
  // It ignores SIGTERM, like a process that hangs.
  const container = (name: string, rest: Spec = {}, line = 'true'): Spec => ({
    name,
    image,
    command: ['sh', '-c', `${line}; exec sleep 3600`],
    volumeMounts: [{ name: 'state', mountPath: '/state' }],
    ...rest,
  });
  const probe =
    (line: string) =>
    (rest: Spec = {}): Spec => ({ exec: { command: ['sh', '-c', line] }, timeoutSeconds: 5, ...rest });
  const [passing, failing, untilBroken] = [probe('true'), probe('false'), probe('[ ! -e /state/broken ]')];
  const main = (rest: Spec, line?: string): Spec => ({ containers: [container('c', rest, line)] });
  const sidecar = (rest: Spec): Spec => ({
    ...main({}),
    initContainers: [container('sidecar', { restartPolicy: 'Always', ...rest })],
  });
  const once = { restartPolicy: 'Never' };
  const unhealthy = { simulate: 'unhealthy' };
  // A kubelet shifts the periods of a readiness probe at random, so they must be within the tolerance.
  const often = { periodSeconds: 2 };
  const readyAfter = (initialDelaySeconds: number, rest?: Spec): Spec => ({
    readinessProbe: passing({ ...often, initialDelaySeconds, ...rest }),
  });
  const slowToStop = { failureThreshold: 2, terminationGracePeriodSeconds: 60 };
  return {
    'ready-at-once': { spec: main({ ...readyAfter(0), livenessProbe: passing({ initialDelaySeconds: 30 }) }) },
    'ready-after-delay': { spec: main(readyAfter(15)) },
    'ready-after-successes': { spec: main(readyAfter(8, { successThreshold: 8 })) },
    startup: { spec: main({ startupProbe: passing(), ...readyAfter(0) }) },
    'startup-after-delay': { spec: main({ startupProbe: passing({ initialDelaySeconds: 12 }), ...readyAfter(30) }) },
    'sidecar-startup': { spec: sidecar({ startupProbe: passing({ initialDelaySeconds: 12 }) }) },
    'sidecar-readiness': { spec: sidecar(readyAfter(15)) },
    unready: {
      script: { simulate: 'unready' },
      spec: main({ readinessProbe: failing({ ...often, initialDelaySeconds: 15 }) }),
    },
    'startup-fails': {
      script: unhealthy,
      spec: {
        ...once,
        ...main({
          startupProbe: failing({ terminationGracePeriodSeconds: 60 }),
          readinessProbe: failing(),
          livenessProbe: failing(),
        }),
      },
    },
    'liveness-fails': { script: unhealthy, spec: main({ livenessProbe: failing(slowToStop) }) },
    'liveness-of-one': {
      script: { ...unhealthy, 'simulate-container': 'c' },
      spec: {
        ...once,
        containers: [
          container('c', {
            livenessProbe: failing({ initialDelaySeconds: 12, failureThreshold: 2, terminationGracePeriodSeconds: 18 }),
          }),
          container('d', { restartPolicy: 'Always' }),
        ],
      },
    },
    'liveness-of-sidecar': {
      script: { ...unhealthy, 'simulate-container': 'sidecar' },
      spec: sidecar({ livenessProbe: failing(slowToStop) }),
    },
    'fails-later': {
      script: { ...unhealthy, 'simulate-duration': '13s' },
      spec: {
        ...once,
        ...main(
          { readinessProbe: untilBroken({ ...often, failureThreshold: 7 }), livenessProbe: untilBroken() },
          'sleep 13; touch /state/broken',
        ),
      },
    },
  };
}

/** By pod and step: the seconds after the pod's creation at which it was first seen. */
export type Timelines = Record<string, Record<string, number>>;

function stepsOf({ metadata, status }: Tree, events: Tree[], seen: Record<string, number>): (string | false)[] {
  const containers = [...(status.initContainerStatuses ?? []), ...(status.containerStatuses ?? [])];
  const isReady = status.conditions?.find(({ type }: Tree) => type === 'Ready')?.status === 'True';
  return [
    ...containers.flatMap(({ name, state: { running, terminated }, started, ready }) => [
      running !== undefined && `${name} runs`,
      started === true && `${name} has started`,
      ready === true && `${name} is ready`,
      terminated !== undefined && `${name} ends with ${terminated.reason} ${terminated.exitCode}`,
    ]),
    isReady ? 'Ready' : 'Ready' in seen && 'no longer Ready',
    ...events
      .filter(
        ({ involvedObject, reason }) =>
          involvedObject.uid === metadata.uid && ['Unhealthy', 'Killing'].includes(reason),
      )
      // A real probe can meet the container's end.
      .filter(({ message }) => !message.includes('probe errored'))
      .map(
        ({ type, reason, involvedObject, message }) =>
          `${type} ${reason} on ${involvedObject.fieldPath}: ${message.split(':')[0]}`,
      ),
  ];
}

export async function runProbes(
  { send, wait, now }: Driver & { now(): number },
  { namespace, nodeName, image }: Record<'namespace' | 'nodeName' | 'image', string>,
): Promise<Timelines> {
  const base = `/api/v1/namespaces/${namespace}`;
  const [timelines, createdAt] = [{} as Timelines, new Map<string, number>()];
  const observe = async (seconds: number): Promise<void> => {
    for (const end = now() + seconds * 1000; now() < end;) {
      await wait(500);
      const [pods, events] = await Promise.all([send('GET', `${base}/pods`), send('GET', `${base}/events`)]);
      for (const pod of pods.items) {
        const [seen, age] = [timelines[pod.metadata.name]!, (now() - createdAt.get(pod.metadata.name)!) / 1000];
        if (age > OBSERVED_SECONDS) continue;
        for (const step of stepsOf(pod, events.items, seen)) if (step) seen[step] ??= Math.floor(age);
      }
    }
  };
  for (const [name, { script = {}, spec }] of Object.entries(probeCases(image))) {
    const annotations = Object.fromEntries(Object.entries(script).map(([key, value]) => [`gunwale.dev/${key}`, value]));
    await send('POST', `${base}/pods`, {
      metadata: { name, annotations },
      spec: { nodeName, terminationGracePeriodSeconds: 8, volumes: [{ name: 'state', emptyDir: {} }], ...spec },
    });
    timelines[name] = {};
    createdAt.set(name, now());
    await observe(CREATION_GAP_SECONDS);
  }
  await observe(OBSERVED_SECONDS);
  return timelines;
}

/** `found`, with each time that is close to the expected one replaced by that. */
export const alignedWith = (expected: Timelines[string], found: Timelines[string]): Timelines[string] =>
  Object.fromEntries(
    Object.entries(found).map(([step, at]) => [
      step,
      Math.abs(at - expected[step]!) <= TOLERANCE_SECONDS ? expected[step]! : at,
    ]),
  );
