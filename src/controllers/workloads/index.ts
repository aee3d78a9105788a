/** The controllers of `--workload-controllers`, by queue. */

import type { WorkloadQueue } from '../../protocol/services/control-loops.ts';
import { type Controller, managed, optimistic, retryingConflicts } from '../runtime/controller.ts';
import { wakeAdopters } from './adoption.ts';
import { autoscalingControllers } from './autoscaling/index.ts';
import { batchControllers } from './batch/index.ts';
import { deploymentControllers } from './deployments/index.ts';
import { evictFromTaintedDevices } from './devices/taint-eviction.ts';
import { collectFinishedPods } from './finished-pods.ts';
import { countFailing } from './health.ts';
import { networkControllers } from './network/index.ts';
import { nodeControllers } from './nodes/index.ts';
import { syncReplicaSet, syncReplicationController } from './replica-sets.ts';
import { schedulerControllers } from './scheduler/index.ts';
import { setControllers } from './sets/index.ts';
import { awaitLease } from './standby.ts';
import { volumeControllers } from './volumes/index.ts';

export const workloadControllers: Record<WorkloadQueue, Controller> = {
  standby: { run: awaitLease },
  adoption: { lease: 'kube-controller-manager', run: wakeAdopters },
  replicaset: optimistic(managed('replicaset-controller', syncReplicaSet)),
  replicationcontroller: optimistic(managed('replication-controller', syncReplicationController)),
  'finished-pods': managed('pod-garbage-collector', collectFinishedPods),
  'workload-health': { run: countFailing },
  'device-taint-eviction': managed('device-taint-eviction-controller', retryingConflicts(evictFromTaintedDevices)),
  ...deploymentControllers,
  ...autoscalingControllers,
  ...setControllers,
  ...batchControllers,
  ...networkControllers,
  ...volumeControllers,
  ...schedulerControllers,
  ...nodeControllers,
};
