/** What a kubelet has made of each pod, without what depends on the machine or the moment. */
import type { Tree } from '../../e2e/api.ts';

function containerLine({ name, state, ready, started, restartCount }: Tree): string {
  if (restartCount > 0) return `${name}: crashes`;
  if (state.running) return `${name}: running, started ${started}, ready ${ready}`;
  if (state.terminated) return `${name}: ${state.terminated.reason} ${state.terminated.exitCode}`;
  return `${name}: ${state.waiting.reason} ${state.waiting.message ?? ''}`;
}

function outcomeOf({ metadata, status }: Tree, events: Tree[]): string[] {
  const warnings = events
    .filter(
      ({ type, involvedObject, reason }) =>
        type === 'Warning' && involvedObject.uid === metadata.uid && reason !== 'BackOff',
    )
    .map(
      ({ reason, message, involvedObject }) =>
        `event ${reason} on ${involvedObject.fieldPath ?? 'the pod'}: ${message}`,
    );
  const conditions = (status.conditions ?? [])
    .filter(({ type }: Tree) => ['PodReadyToStartContainers', 'Initialized', 'Ready'].includes(type))
    .map(({ type, status, reason = '', message = '' }: Tree) => `${type} ${status} ${reason} ${reason && message}`);
  const lines = [
    `${status.phase} ${status.reason ?? ''} ${status.message ?? ''}`,
    ...conditions.sort(),
    ...[...(status.initContainerStatuses ?? []), ...(status.containerStatuses ?? [])].map(containerLine),
    ...warnings.sort(),
  ].map((line) =>
    line
      .replaceAll(metadata.uid, 'UID')
      .replace(/[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}/g, 'OTHER')
      .replaceAll(metadata.namespace, 'NAMESPACE')
      .replace(/(used|capacity|q): \d+/g, '$1: N')
      .replace(/unmounted volumes=.*, failed to process/, 'failed to process')
      .trim(),
  );
  return [...new Set(lines)];
}

export const outcomesOf = (pods: Tree[], events: Tree[]): Record<string, string[]> =>
  Object.fromEntries(pods.map((pod) => [pod.metadata.name, outcomeOf(pod, events)]));
