/** Wakes the Deployment and disruption controllers, beyond what `owners.ts` does. */
import { isEnabled } from '../../../machinery/api/features.ts';
import { at, condition, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { controllerWork as work } from '../../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import { controllerUser } from '../../authn/loopback.ts';
import { became, edited, inNamespace, type Triggered } from '../change.ts';
import { budgetTerm, controllerOf, isDeleting, isTerminal } from '../controlled.ts';
import { labelSubject, type Triggers, type WorkloadChange } from './types.ts';

/** A Recreate rollout waits for the end of its old pods. Only a count of terminating pods shows that in their ReplicaSet. */
function podEnded(change: WorkloadChange): Triggered {
  const { object, gone, config } = change;
  const owner = controllerOf(object);
  if (owner?.kind !== 'ReplicaSet' || isEnabled(config, 'DeploymentReplicaSetTerminatingReplicas')) return [];
  const ended = gone || (isDeleting(object) && became(change, isTerminal));
  return [ended && work('deployment', inNamespace(object, `/${owner.name}`))];
}

export const budgetWork = (budget: KubeObject): WorkItem => work('disruption', `budget/${inNamespace(budget)}`);

/** Any write counts, since nothing else tells of a change in a custom owner's scale. Makes no row in a namespace without budgets. */
const podCounted = ({ object, old }: WorkloadChange): Triggered =>
  [object, old].map((pod) => pod && { ...work('disruption', `labels/${labelSubject(pod)}`), ifTerm: budgetTerm(pod) });

/** A budget expects the replicas of its pods' owners, even if no pod can be created. A ReplicaSet counts as its Deployment. */
function ownerScaled(change: WorkloadChange): Triggered {
  const { object } = change;
  if (!edited(change, 'spec', 'replicas') || controllerOf(object)?.kind === 'Deployment') return [];
  return [{ ...work('disruption', `scaled/${object.metadata.namespace}`), ifTerm: budgetTerm(object) }];
}

/** Since when a pod that lives on is marked for a disruption; Infinity if it is not. The kubelet's own mark never goes stale. */
export function disruptionTargetSince(pod: KubeObject | undefined): number {
  const target = condition(at(pod, 'status', 'conditions'), 'DisruptionTarget');
  if (pod === undefined || target?.status !== 'True' || target.reason === 'TerminationByKubelet') return Infinity;
  return isDeleting(pod) || isTerminal(pod) ? Infinity : Date.parse(text(target.lastTransitionTime)) || 0;
}

/** The end of a mark is work too: it cancels the wait, so that the cluster can hibernate. */
function podMarked({ object, old, gone }: WorkloadChange): Triggered {
  const [before, after] = (gone ? [object, undefined] : [old, object]).map(disruptionTargetSince);
  return [before !== after && work('disruption', `pod/${inNamespace(object)}`)];
}

export const deploymentTriggers: Triggers = {
  '/Pod': (change) => [...podEnded(change), ...podCounted(change), ...podMarked(change)],
  '/ReplicationController': ownerScaled,
  'apps/ReplicaSet': ownerScaled,
  'apps/Deployment': ownerScaled,
  'apps/StatefulSet': ownerScaled,
  'policy/PodDisruptionBudget': ({ object, writer }) => [
    writer !== controllerUser('disruption-controller') && budgetWork(object),
  ],
};
