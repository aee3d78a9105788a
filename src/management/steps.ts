import { reconcileEncryption } from './encryption/step.ts';
import { reconcileKubeconfigSecret } from './kubeconfig-secret/step.ts';
import { forgetRequest } from './lifecycle/clone/request.ts';
import { protectedTTLStep } from './lifecycle/guards/protected-ttl.ts';
import { reconcileNodes } from './nodes/step.ts';
import type { ReconcileStep } from './operations.ts';
import { reconcilePlacement } from './placement/step.ts';
import { recordUsage } from './usage/accounts.ts';

/** For the steps that read or write the cluster's objects. They continue after it is resumed. */
const unlessSuspended =
  (step: ReconcileStep): ReconcileStep =>
  async (managed) =>
    managed.cluster.spec.suspended ? {} : step(managed);

/** What the controller does for a ready cluster after applying its settings, in order. The names appear in conditions. */
export const steps: Record<string, ReconcileStep> = {
  placement: reconcilePlacement,
  restore: unlessSuspended(async (managed) => (await import('./snapshots/restore.ts')).finishRestore(managed)),
  snapshots: unlessSuspended(async (managed) => (await import('./snapshots/schedule.ts')).scheduledSnapshots(managed)),
  encryption: reconcileEncryption,
  kubeconfigSecret: reconcileKubeconfigSecret,
  nodes: reconcileNodes,
  usage: recordUsage,
  ttl: protectedTTLStep,
  cloneRequest: forgetRequest,
};
