/** Looks at all nodes when the first grace period would end, or when the health of one has changed. */
import { builtinRow } from '../../../../src/admission/lookup.ts';
import type { KubeObject } from '../../../../src/api/object.ts';
import { controllerWork } from '../../../../src/protocol/controller-work.ts';
import { nameOf } from '../../../../src/resources/change.ts';
import { readinessOf } from '../../../../src/resources/controlled.ts';
import type { Cluster } from '../../cluster.ts';
import { inform } from '../../events.ts';
import { againIn, type Outcome } from '../../outcome.ts';
import {
  type Health,
  healthOf,
  planTaints,
  renewedAt,
  silentAt,
  unknownConditions,
  withHealthTaint,
} from './health.ts';
import { attempt, inBatches, nodes } from './objects.ts';

const leases = builtinRow('coordination.k8s.io/v1', 'leases');
export const NODE_CONTROLLER = 'node-controller';
/** A look that is this late means that the server was down, so that no kubelet could report. */
const LATE_MS = 15_000;

async function markUnknown(cluster: Cluster, node: KubeObject): Promise<void> {
  await cluster.patch(nodes, node, { status: { conditions: unknownConditions(node, cluster.now) } }, 'status');
  if (readinessOf(node) !== 'True') return;
  const message = `Node ${nameOf(node)} status is now: NodeNotReady`;
  await inform(cluster, node, { component: NODE_CONTROLLER, reason: 'NodeNotReady', message });
}

async function applyTaints(cluster: Cluster, all: readonly Health[]): Promise<number> {
  const { changes, due } = planTaints(all, cluster.now);
  const retry = await inBatches(changes, async ({ node: { name, readiness }, key }) => {
    const node = await cluster.get(nodes, '', name);
    if (node === undefined || readinessOf(node) !== readiness) return Infinity;
    const spec = { taints: withHealthTaint(node, key, cluster.now) };
    return attempt(cluster, node, NODE_CONTROLLER, () => cluster.patch(nodes, node, { spec }));
  });
  return Math.min(due, retry);
}

/** Nodes that fell silent while nobody looked get another grace period, after which this runs with `isOverdue`. */
export async function monitorNodes(cluster: Cluster, isOverdue: boolean): Promise<Outcome> {
  const graceMs = cluster.connection.config.nodeMonitorGracePeriodSeconds * 1000;
  const { now } = cluster;
  const renewals = new Map<string, number>();
  await cluster.each(leases, { namespace: 'kube-node-lease' }, (lease) =>
    renewals.set(nameOf(lease), renewedAt(lease)),
  );
  const all: Health[] = [];
  let [due, retry, isLate] = [Infinity, Infinity, false];
  await cluster.each(nodes, {}, async (node) => {
    const health = healthOf(node);
    all.push(health);
    const deadline = silentAt(node, renewals.get(health.name) ?? 0, graceMs);
    if (deadline > now) due = Math.min(due, deadline);
    else if (!isOverdue && now - deadline > LATE_MS) isLate = true;
    else {
      health.readiness = 'Unknown';
      retry = Math.min(retry, await attempt(cluster, node, NODE_CONTROLLER, () => markUnknown(cluster, node)));
    }
  });
  if (isOverdue) {
    await cluster.enqueue([controllerWork('node-lifecycle', 'monitor')]);
    return againIn(retry - cluster.now);
  }
  if (isLate) await cluster.enqueue([controllerWork('node-lifecycle', 'overdue', now + graceMs)]);
  return againIn(Math.min(due, retry, await applyTaints(cluster, all)) - cluster.now);
}
