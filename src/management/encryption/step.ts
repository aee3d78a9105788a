/** Brings a cluster's data key up to `spec.encryption.keyVersion`. */

import { isSettled } from '../../apiserver/tenants/conditions.ts';
import { keyVersionOf } from '../../apiserver/tenants/encryption/settings.ts';
import type { ClusterRun, StepResult } from '../operations.ts';
import { beginOperation } from '../snapshots/jobs.ts';
import { metered } from '../usage/transfers.ts';
import { type Eraser, eraserOf } from './erase.ts';
import { advanceMigration, isMigrating } from './migration.ts';

/** Bounds of one run. The platform's clock stands still during CPU work, hence the count. */
const WORK_MS = 2_000;
const WORK_STEPS = 32;
const WAIT_MS = 500;

export async function reconcileEncryption(managed: ClusterRun, eraser?: Eraser): Promise<StepResult> {
  const { deployment, cluster, tenant } = managed;
  const wanted = cluster.spec.encryption?.keyVersion ?? 0;
  const known = cluster.status?.encryption;
  const done = (keyVersion: number): StepResult => ({ status: { encryption: { keyVersion, migrating: false } } });
  const isApplied = known !== undefined && !known.migrating && known.keyVersion >= wanted;
  // The spec may have been lowered again before the status recorded a migration.
  if (isApplied && (isSettled(cluster) || !(await isMigrating(tenant)))) return {};
  // Only `default` can have been created without a data key.
  if (known === undefined && wanted <= 1 && cluster.metadata.name !== 'default') return done(1);
  const stored = keyVersionOf((await tenant.settings())?.encryption);
  if (stored >= wanted && !(await isMigrating(tenant))) return done(stored);
  const blocked = await beginOperation(managed, 'encryption');
  if (blocked !== undefined) return blocked;
  const now = (): number => deployment.now().getTime();
  const deadline = now() + WORK_MS;
  const status = { encryption: { keyVersion: known?.keyVersion ?? 0, migrating: true } };
  for (let steps = 1; ; steps++) {
    const { pending, waiting, ...result } = await metered(managed, (counted) =>
      advanceMigration(counted, wanted, eraser ?? eraserOf(managed)),
    );
    Object.assign(status, result.status);
    if (waiting) return { status, pending, dueAt: now() + WAIT_MS };
    if (pending === undefined || steps >= WORK_STEPS || now() >= deadline) return { status, pending };
  }
}
