/** Passes on what the router learns of a cluster's replicas: that their storage is lost, or that they have changed. */

import { ifAbsent } from '../apiserver/tenants/settings.ts';
import type { Deployment, TenantRef } from '../apiserver/tenants/tenant.ts';
import { MAIN } from '../keyspace/shared/shards.ts';
import { storeMembers } from '../management/shards/members.ts';
import { traitsOfName } from '../protocol/cluster-traits.ts';
import type { CreationRecord } from '../protocol/groups/creation.ts';
import type { Members } from '../protocol/groups/members.ts';
import { logPlatformError } from '../protocol/platform-errors.ts';
import type { TenantRuntime } from './runtime.ts';

/** The least time between two checks of a cluster, which any client can cause. */
const INTERVAL_MS = 30_000;

export class Repairs {
  readonly #deployment: Deployment;
  readonly #creations: CreationRecord;
  readonly #checkedAt = new WeakMap<TenantRuntime, number>();
  /** By uid, the members that `system` has not been told of. */
  readonly #unreported = new Map<string, { ref: TenantRef; members: readonly number[] }>();

  constructor(deployment: Deployment, creations: CreationRecord) {
    this.#creations = creations;
    this.#deployment = deployment;
  }

  /** After a request that found no quorum. */
  checkStorage(runtime: TenantRuntime): void {
    if (runtime.deleted || !this.#isDue(runtime)) return;
    const check = import('../management/lifecycle/storage-loss.ts').then(({ checkStorage }) =>
      checkStorage(this.#deployment, runtime.ref),
    );
    this.#inBackground("checking a cluster's storage", check);
  }

  /** After a repair. It does not wait for `system`, which may be down. */
  async noteMembers(runtime: TenantRuntime, shard: string, { voters }: Pick<Members, 'voters'>): Promise<void> {
    const { ref } = runtime;
    if (!traitsOfName(ref.name).inDirectory)
      await this.#creations
        .add(ref.uid, shard, voters)
        .catch((error: unknown) => logPlatformError('recording the members', error));
    if (shard !== MAIN)
      this.#inBackground("recording a shard's members", storeMembers(this.#deployment.open(ref), shard, voters));
    this.#report(ref, shard === MAIN ? voters : undefined);
    if (ref.name !== 'system') return;
    for (const waiting of [...this.#unreported.values()])
      if (waiting.ref.uid !== ref.uid) this.#report(waiting.ref, waiting.members);
  }

  /** After a recovery, which may have taken the cluster back into a restore. */
  resumeRestore({ ref }: TenantRuntime): void {
    if (ref.name === 'system') return;
    const deployment = this.#deployment;
    const resume = import('../management/snapshots/resume.ts').then(({ resumeRestore }) =>
      resumeRestore({ deployment, tenant: deployment.open(ref) }),
    );
    this.#inBackground('resuming a restore', resume);
  }

  /** After an isolate's first request to a cluster, which shows whether the directory names its current members. */
  checkDirectory(runtime: TenantRuntime): void {
    const known = runtime.shards().memory?.shard(MAIN).members?.ids;
    if (known?.some((id) => !runtime.ref.members.includes(id)) && this.#isDue(runtime))
      this.#report(runtime.ref, known);
  }

  /** After a request. Repeats a report that has failed. */
  catchUp(runtime: TenantRuntime): void {
    const waiting = this.#unreported.get(runtime.ref.uid);
    if (waiting !== undefined && this.#isDue(runtime)) this.#report(waiting.ref, waiting.members);
  }

  #report(ref: TenantRef, members: readonly number[] | undefined): void {
    const entry = members && { ref, members };
    if (entry !== undefined) this.#unreported.set(ref.uid, entry);
    const report = async (): Promise<void> => {
      const { reportMembers } = await import('../management/placement/members.ts');
      await reportMembers(this.#deployment, ref, members).catch(ifAbsent);
      if (this.#unreported.get(ref.uid) === entry) this.#unreported.delete(ref.uid);
    };
    this.#inBackground("reporting a cluster's members", report());
  }

  #isDue(runtime: TenantRuntime): boolean {
    const now = this.#deployment.now().getTime();
    if (now < (this.#checkedAt.get(runtime) ?? -Infinity) + INTERVAL_MS) return false;
    this.#checkedAt.set(runtime, now);
    return true;
  }

  #inBackground(what: string, work: Promise<void>): void {
    this.#deployment.keep(work.catch((error: unknown) => logPlatformError(what, error)));
  }
}
