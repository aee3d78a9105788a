/** The backoff of failing daemon pods. Its state is the events of earlier failures, so that it survives hibernation. */
import { int, text } from '../../../../src/api/fields.ts';
import type { KubeObject } from '../../../../src/api/object.ts';
import { inNamespace } from '../../../../src/resources/change.ts';
import { phaseOf } from '../../../../src/resources/controlled.ts';
import { type Cluster, core, fieldIs } from '../../cluster.ts';
import { inform, warn } from '../../events.ts';

export const COMPONENT = 'daemonset-controller';
const FAILED = 'FailedDaemonPod';
const FIRST_BACKOFF_MS = 1_000;
const MAX_BACKOFF_MS = 900_000;

export function reportFinished(cluster: Cluster, set: KubeObject, node: string, pod: KubeObject): Promise<void> {
  const where = `daemon pod ${inNamespace(pod)} on node ${node}`;
  if (phaseOf(pod) === 'Failed')
    return warn(cluster, set, {
      component: COMPONENT,
      reason: FAILED,
      message: `Found failed ${where}, will try to kill it`,
    });
  const message = `Found succeeded ${where}, will try to delete it`;
  return inform(cluster, set, { component: COMPONENT, reason: 'SucceededDaemonPod', message });
}

/** By node, when the next failed pod may be deleted. Failures before the timestamp `since` do not count. */
export async function retryTimes(cluster: Cluster, set: KubeObject, since: string): Promise<Map<string, number>> {
  const { namespace = '', uid = '' } = set.metadata;
  const failures = new Map<string, { count: number; last: number }>();
  await cluster.each(core('events'), { namespace, selector: fieldIs('involvedObject.uid', uid) }, (event) => {
    const node = / on node (\S+),/.exec(text(event.message))?.[1];
    const time = text(event.lastTimestamp);
    if (event.reason !== FAILED || node === undefined || time < since) return;
    const { count = 0, last = 0 } = failures.get(node) ?? {};
    failures.set(node, { count: count + int(event.count), last: Math.max(last, Date.parse(time)) });
  });
  const delay = (count: number): number => Math.min(FIRST_BACKOFF_MS * 2 ** (count - 1), MAX_BACKOFF_MS);
  return new Map([...failures].map(([node, { count, last }]) => [node, last + delay(count)]));
}
