/** The tenant of one ControlLoops object, which knows only the uid and generation in its name. */

import type { Config } from '../apiserver/config/index.ts';
import { currentPolicy, type PolicyBundle, policyAsOf, policyFor } from '../apiserver/policy/bundle.ts';
import type { TenantRef } from '../apiserver/tenants/tenant.ts';
import { collectWork } from '../keyspace/admin/collect-work.ts';
import { readFrom } from '../keyspace/shared/read-from.ts';
import { MAIN } from '../keyspace/shared/shards.ts';
import type { KeyspaceView } from '../keyspace/shared/view.ts';
import type { TenantUid } from '../machinery/api/identity.ts';
import { ReplacedError, readGeneration } from '../protocol/services/loops-generation.ts';
import { proposeFenced } from '../protocol/storage/fence.ts';
import type { Batch, Outbox, ProposeResult, Revision } from '../protocol/storage/keyspace.ts';
import type { IsolateDeployment } from './deployment.ts';
import type { TenantRuntime } from './runtime.ts';

export const findRef = async (deployment: IsolateDeployment, uid: TenantUid): Promise<TenantRef | undefined> =>
  deployment.reserved(uid)?.ref ?? deployment.directory.findByUid(uid);

/** The policy as of the outbox that has just been read, or later. */
async function policyOfOutbox(uid: TenantUid, keyspace: KeyspaceView): Promise<PolicyBundle> {
  const latest = keyspace.replicas.latestRevision();
  if (!latest) return currentPolicy(uid, keyspace);
  const { policyRevision } = await readFrom(latest, (consistency) => keyspace.records.get([], consistency));
  return policyAsOf(uid, keyspace, policyRevision);
}

/** Nothing that it writes commits once another generation has started. */
export class LoopsTenant {
  readonly deployment: IsolateDeployment;
  readonly uid: TenantUid;
  readonly generation: number;
  readonly isSystem: boolean;
  /** Undefined until the tenant is found. */
  ref: TenantRef | undefined;
  /** From the last {@link refresh}. */
  config!: Config;
  #refIsCurrent = false;

  constructor(deployment: IsolateDeployment, uid: TenantUid, generation: number) {
    [this.deployment, this.uid, this.generation] = [deployment, uid, generation];
    this.isSystem = deployment.reserved(uid) === deployment.systemRuntime;
  }

  get runtime(): TenantRuntime {
    return this.deployment.runtimeOf(this.ref!);
  }

  /** Looks in the directory, whatever is known. */
  find(): Promise<TenantRef | undefined> {
    return findRef(this.deployment, this.uid);
  }

  async isServing(): Promise<boolean> {
    if (this.ref === undefined || (await this.deployment.isIsolateStopped(this.ref))) return false;
    return (await this.runtime.servingServer()) !== undefined;
  }

  /** Returns the cluster's epoch. */
  async refresh(): Promise<Revision> {
    const server = await this.runtime.server(policyOfOutbox);
    if (server === undefined || server.stored?.state !== undefined) throw this.runtime.notServing();
    this.config = server.config;
    const policy = await policyFor(this.uid, this.runtime.view());
    await this.#requireCurrent(policy);
    return policy.epoch.revision;
  }

  propose(batch: Batch, policyRevision?: Revision): Promise<ProposeResult> {
    return proposeFenced({ generation: this.generation }, this.runtime.view().records, batch, policyRevision);
  }

  /** Every pass of the loops starts here. It finds the tenant, and returns nothing unless that is serving. */
  async work(...query: Parameters<Outbox['work']>): ReturnType<Outbox['work']> {
    const found = this.#refIsCurrent ? this.ref : await this.find();
    if (found === undefined) return [];
    [this.ref, this.#refIsCurrent] = [found, true];
    try {
      const [rows] = await Promise.all([
        this.runtime
          .view()
          .replicas.outboxOf(MAIN)!
          .work(...query),
        // The Cluster controller's work starts without `refresh`.
        this.isSystem && policyOfOutbox(this.uid, this.runtime.view()).then((policy) => this.#requireCurrent(policy)),
      ]);
      return rows.length > 0 && (await this.isServing()) ? rows : [];
    } catch (error) {
      this.#refIsCurrent = false;
      this.runtime.noteError(error);
      if (this.runtime.deleted) return [];
      throw error;
    }
  }

  async collectWork(shard: string): Promise<void> {
    this.ref ??= await this.find();
    if (this.ref === undefined || (await this.deployment.isIsolateStopped(this.ref))) return;
    const server = await this.runtime.server(currentPolicy);
    if (server !== undefined && server.stored?.state === undefined) await collectWork(this.runtime.view(), shard);
  }

  /** Only a quorum can say that this generation is not the current one. */
  async #requireCurrent({ generation: { number } }: PolicyBundle): Promise<void> {
    const current = number === this.generation ? number : await readGeneration(this.runtime.view().records);
    if (current !== this.generation) throw new ReplacedError(current);
  }
}
