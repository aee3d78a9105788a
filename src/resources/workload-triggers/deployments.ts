/** Wakes the Deployment and disruption controllers, beyond what `owners.ts` does. */
import { isEnabled } from '../../api/features.ts';
import { controllerWork as work } from '../../protocol/controller-work.ts';
import { became, inNamespace, type Triggered } from '../change.ts';
import { isDeleting, isTerminal } from '../controlled.ts';
import { controllerOf, type Triggers, type WorkloadChange } from './types.ts';

/** A Recreate rollout waits for the end of its old pods. Only a count of terminating pods shows that in their ReplicaSet. */
function podEnded(change: WorkloadChange): Triggered {
  const { object, gone, config } = change;
  const owner = controllerOf(object);
  if (owner?.kind !== 'ReplicaSet' || isEnabled(config.featureGates, 'DeploymentReplicaSetTerminatingReplicas'))
    return [];
  const ended = gone || (isDeleting(object) && became(change, isTerminal));
  return [ended && work('deployment', inNamespace(object, `/${owner.name}`))];
}

export const deploymentTriggers: Triggers = {
  '/Pod': podEnded,
};
