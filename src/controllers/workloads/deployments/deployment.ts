/** Reads a Deployment and its ReplicaSets, and carries out the plan. */

import { isServed } from '../../../apiserver/config/served-apis.ts';
import { inNamespace } from '../../../apiserver/resources/change.ts';
import { controllerOf, isTerminal } from '../../../apiserver/resources/controlled.ts';
import { keyOf } from '../../../apiserver/resources/keys.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { int } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { Turn } from '../../runtime/advisory-locks.ts';
import { type ControllerClient, pathTo } from '../../runtime/client.ts';
import { pathOf, unlessMissing } from '../../runtime/connection.ts';
import { inform, warn } from '../../runtime/events.ts';
import type { Outcome } from '../../runtime/outcome.ts';
import { readView } from '../../runtime/views.ts';
import { tryWrite } from '../../runtime/write.ts';
import { claim } from '../adoption.ts';
import { pods } from '../pods.ts';
import { awaitsOldPods, type Plan, plan } from './plan.ts';
import { classify, type SetSummary, summarize } from './revisions.ts';
import { type Rollback, requestedRollback, rolledBack } from './rollback.ts';
import { carryOut, component, deployments, replicaSets, withPostponedStatus } from './writes.ts';

async function hasLivePods(
  cluster: ControllerClient,
  namespace: string,
  sets: readonly SetSummary[],
): Promise<boolean> {
  if (sets.some((set) => set.replicas + int(set.status.replicas) > 0)) return true;
  for (const { uid } of sets) {
    const live = await readView(cluster, {
      name: 'live pods',
      resource: pods,
      filter: { namespace, term: `owner:${uid}` },
      summarize: (pod) => (controllerOf(pod)?.uid === uid && !isTerminal(pod)) || undefined,
    });
    if (live.size > 0) return true;
  }
  return false;
}

async function rollBack(
  cluster: ControllerClient,
  deployment: KubeObject,
  { target, ...text }: Rollback,
): Promise<Outcome> {
  const set = target && (await cluster.api.get(pathOf(replicaSets, deployment.metadata.namespace!, target.name)));
  await cluster.api.update(pathTo(deployments, deployment), rolledBack(deployment, set));
  await (set ? inform : warn)(cluster, deployment, { component, ...text });
  return { again: 0 };
}

async function planFor(cluster: ControllerClient, deployment: KubeObject, owned: SetSummary[]): Promise<Plan> {
  const sets = classify(owned);
  const hasOldPods =
    awaitsOldPods(deployment, sets) && (await hasLivePods(cluster, deployment.metadata.namespace!, sets.old));
  const countsTerminating = isEnabled(cluster.connection.config, 'DeploymentReplicaSetTerminatingReplicas');
  const now = cluster.connection.now();
  return plan({ deployment: withPostponedStatus(cluster, deployment), sets, hasOldPods, countsTerminating, now });
}

/** Takes turns with the runs of its sets, which write their statuses. One plan then covers all that they have done. */
async function sync(cluster: ControllerClient, deployment: KubeObject, turn: Turn): Promise<Outcome> {
  const read = (): Promise<SetSummary[]> =>
    claim(cluster, deployment, { resource: replicaSets, summarize: (set) => summarize(deployment, set) });
  const lockKey = (name: string): string => keyOf(replicaSets, deployment.metadata.namespace!, name);
  let owned = await read();
  if (await turn.take(owned.map(({ name }) => lockKey(name)))) owned = await read();
  const rollback = requestedRollback(deployment, owned);
  if (rollback !== undefined) return rollBack(cluster, deployment, rollback);
  const next = await planFor(cluster, deployment, owned);
  if (next.create !== undefined) await turn.take([lockKey(next.create.metadata.name!)]);
  else if (next.updates.length === 0) turn.end();
  return carryOut(cluster, deployment, next);
}

async function wakeOwner(cluster: ControllerClient, namespace: string, name: string): Promise<void> {
  const set = await cluster.get(replicaSets, namespace, name);
  const owner = set && controllerOf(set);
  if (owner?.kind === 'Deployment')
    await cluster.enqueue([controllerWork('deployment', inNamespace(set!, owner.name))]);
}

/** Items are `NAMESPACE/NAME`, or `NAMESPACE//REPLICASET` for the owner of that set. */
export async function syncDeployment(cluster: ControllerClient, item: string): Promise<Outcome | undefined> {
  const [namespace = '', name = '', set = ''] = item.split('/');
  if (!['deployments', 'replicasets'].every((one) => isServed(cluster.connection.config, 'apps/v1', one)))
    return 'done';
  if (name === '') await wakeOwner(cluster, namespace, set);
  const deployment = await cluster.get(deployments, namespace, name);
  if (deployment === undefined) return 'done';
  let outcome: Outcome | undefined;
  await tryWrite(cluster, deployment, component, async () => {
    // The deletion of the Deployment or a set is work of its own.
    outcome = await unlessMissing(cluster.connection.run.locks.inTurn((turn) => sync(cluster, deployment, turn)));
  });
  return outcome;
}
