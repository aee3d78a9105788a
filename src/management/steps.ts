import { reconcileEncryption } from './encryption/step.ts';
import type { ReconcileStep } from './operations.ts';
import { reconcilePlacement } from './placement/step.ts';

/** What the controller does for a ready cluster after applying its settings, in order. The names appear in conditions. */
export const steps: Record<string, ReconcileStep> = {
  placement: reconcilePlacement,
  restore: async (managed) => (await import('./snapshots/restore.ts')).finishRestore(managed),
  snapshots: async (managed) => (await import('./snapshots/schedule.ts')).scheduledSnapshots(managed),
  encryption: reconcileEncryption,
};
