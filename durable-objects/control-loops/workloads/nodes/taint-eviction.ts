/** Deletes the pods that do not, or no longer, tolerate the NoExecute taints of their node. */
import type { JsonObject, KubeObject } from '../../../../src/api/object.ts';
import { inNamespace } from '../../../../src/resources/change.ts';
import { noExecuteTaints, taintsOf } from '../../../../src/resources/controlled.ts';
import type { Cluster } from '../../cluster.ts';
import { inform } from '../../events.ts';
import { againIn, type Outcome } from '../../outcome.ts';
import { pods } from '../pods.ts';
import { evictionTime, taintsEditedAt } from './eviction-time.ts';
import { attempt, conditionsOf, nodes, stamp, withCondition } from './objects.ts';

const component = 'taint-eviction-controller';
const DISRUPTION = {
  type: 'DisruptionTarget',
  status: 'True',
  reason: 'DeletionByTaintManager',
  message: 'Taint manager: deleting due to NoExecute taint',
};

const announce = (cluster: Cluster, pod: KubeObject, what: string): Promise<void> =>
  inform(cluster, pod, { component, reason: 'TaintManagerEviction', message: `${what} Pod ${inNamespace(pod)}` });

const isUndated = ({ effect, timeAdded }: JsonObject): boolean => effect === 'NoExecute' && !timeAdded;

async function evict(cluster: Cluster, pod: KubeObject): Promise<void> {
  const target = { ...DISRUPTION, observedGeneration: pod.metadata.generation };
  const conditions = withCondition(conditionsOf(pod), target, cluster.now);
  await cluster.patch(pods, pod, { status: { conditions } }, 'status');
  await cluster.delete(pods, pod);
  await announce(cluster, pod, 'Marking for deletion');
}

/** Items are `NODE`, or `NODE/TAINTS` with the JSON of its last NoExecute taints once they are removed. */
export async function evictFromTaintedNode(cluster: Cluster, item: string): Promise<Outcome> {
  const [, name = '', lifted] = /^([^/]*)(?:\/(.*))?$/s.exec(item)!;
  const node = await cluster.get(nodes, '', name);
  if (node === undefined) return 'done';
  const taints = lifted === undefined ? noExecuteTaints(node) : (JSON.parse(lifted) as JsonObject[]);
  if (taints.length === 0) return 'done';
  if (lifted === undefined && taintsEditedAt(node) === undefined && taints.some(isUndated)) {
    const dated = taintsOf(node).map((taint) =>
      isUndated(taint) ? { ...taint, timeAdded: stamp(cluster.now) } : taint,
    );
    // This write wakes the item again.
    const retry = await attempt(cluster, node, component, () =>
      cluster.patch(nodes, node, { spec: { taints: dated } }),
    );
    return againIn(retry - cluster.now);
  }
  let due = Infinity;
  await cluster.each(pods, { term: `node:${name}` }, async (pod) => {
    const time = evictionTime(pod, node, taints);
    if (lifted !== undefined) return time < Infinity && announce(cluster, pod, 'Cancelling deletion of');
    due = Math.min(due, time > cluster.now ? time : await attempt(cluster, pod, component, () => evict(cluster, pod)));
    return undefined;
  });
  return againIn(due - cluster.now);
}
