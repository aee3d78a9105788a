/** The controllers of `--workload-controllers`, by queue. */
import type { WorkloadQueue } from '../../protocol/control-loops.ts';
import { Cluster } from '../cluster.ts';
import type { LoopConnection } from '../connection.ts';
import type { Outcome } from '../outcome.ts';
import type { Pause } from '../task.ts';
import { wakeAdopters } from './adoption.ts';
import { autoscalingControllers } from './autoscaling/index.ts';
import { batchControllers } from './batch/index.ts';
import { managed, optimistic, type WorkloadController } from './controller.ts';
import { deploymentControllers } from './deployments/index.ts';
import { collectFinishedPods } from './finished-pods.ts';
import { networkControllers } from './network/index.ts';
import { nodeControllers } from './nodes/index.ts';
import { syncReplicaSet, syncReplicationController } from './replica-sets.ts';
import { schedulerControllers } from './scheduler/index.ts';
import { setControllers } from './sets/index.ts';
import { awaitLease, isHeld } from './standby.ts';
import { volumeControllers } from './volumes/index.ts';

const controllers: Record<WorkloadQueue, WorkloadController> = {
  standby: { run: awaitLease },
  adoption: { lease: 'kube-controller-manager', run: wakeAdopters },
  replicaset: optimistic(managed('replicaset-controller', syncReplicaSet)),
  replicationcontroller: optimistic(managed('replication-controller', syncReplicationController)),
  'finished-pods': managed('pod-garbage-collector', collectFinishedPods),
  ...deploymentControllers,
  ...autoscalingControllers,
  ...setControllers,
  ...batchControllers,
  ...networkControllers,
  ...volumeControllers,
  ...schedulerControllers,
  ...nodeControllers,
};

export async function runWorkloadController(
  queue: WorkloadQueue,
  item: string,
  connection: LoopConnection,
  pause: Pause,
): Promise<Outcome> {
  const controller = controllers[queue];
  const cluster = new Cluster(connection, pause, controller);
  if (controller.lease !== undefined && (await isHeld(cluster, controller.lease))) return 'done';
  const run = async (): Promise<Outcome> => (await controller.run(cluster, item)) ?? 'done';
  return controller.isOptimistic && connection.run ? connection.run.reads.optimistically(run) : run();
}
