import { SharedRound } from '../../keyspace/layers/shared-round.ts';
import { firstWriteBy } from '../../keyspace/shared/first-write.ts';
import type { KeyspaceView } from '../../keyspace/shared/view.ts';
import type { TenantUid } from '../../machinery/api/identity.ts';
import { type Apis, builtins, type Resource } from '../../machinery/api/resource.ts';
import { conflict, StatusError, tooManyRequests, unauthorized } from '../../machinery/status/status.ts';
import { checkFence, type Fence } from '../../protocol/storage/fence.ts';
import {
  type Batch,
  type Condition,
  type Consistency,
  type Deadline,
  isPolicyKey,
  isUnconfirmed,
  type Keyspace,
  type ProposeResult,
  type Revision,
} from '../../protocol/storage/keyspace.ts';
import { DeadlineExceededError, isLate } from '../../protocol/storage/write-deadline.ts';
import type { TokenBucket } from '../../util/token-bucket.ts';
import type { AuthorizationData, AuthorizerChain } from './authorizer.ts';
import {
  currentPolicy,
  notePolicyRevision,
  type PolicyBundle,
  passivePolicy,
  policyAsOf,
  policyFor,
} from './bundle.ts';
import type { UnverifiedCredential } from './credential.ts';
import { commitPolicyWrite, policyKeepsChanging } from './group-commit.ts';
import { type IssuedCredential, remainingMs } from './issued-credentials.ts';
import { NearbyReads } from './nearby-reads.ts';

/** How often a write is decided anew because the policy moved under it: writers of policy do that to each other. */
export const POLICY_ATTEMPTS = 60;

/** What a request did by a part of the policy has to be done anew: that part changed meanwhile. */
export class PolicyChangedError extends Error {
  /** The part's name, see {@link RequestPolicy.follow}. */
  readonly part: string;
  constructor(part: string) {
    super(`the policy changed: ${part}`);
    this.part = part;
  }
}

const writesPolicy = ({ operations }: Batch): boolean =>
  operations.some((operation) => 'key' in operation && isPolicyKey(operation.key));

/** Throws a StatusError if a batch of policy writes may not commit on top of the bundle. */
export type PolicyWriteCheck = (bundle: PolicyBundle, batch: Batch) => Promise<void>;

export interface GuardOptions {
  checkPolicyWrite?: PolicyWriteCheck;
  /** For an anonymous request: its denials are checked by passive reads, as far as this budget allows. */
  budget?: TokenBucket;
  credential?: UnverifiedCredential;
  issued?: IssuedCredential;
  /** The clock by which `issued` expires. */
  now?: () => Date;
  /** For a pod's token: the credential of the node that obtained it. It gives the request no rights. */
  obtainedWith?: IssuedCredential;
  /** The authorizers and the handler read with one quorum round. Only for a short request that writes nothing. */
  sharesRound?: boolean;
  /** The runtime's `waitUntil`. */
  keep?: (work: Promise<unknown>) => void;
}

/**
 * One request's hold on the policy: decisions are made under the isolate's cached bundle, and made again before
 * anything leaves that was read or written under a newer policy revision.
 *
 * The pipeline opens one per request, makes every decision through {@link decide}, hands {@link keyspace} (not the bare
 * one) to the store, and calls {@link confirm} before an answer that no keyspace call preceded. A request without
 * decisions that rest on the policy (system:masters on built-in resources) costs nothing.
 */
export class RequestPolicy {
  readonly tenant: TenantUid;
  /** The keyspace for the rest of the request: answers under a newer policy re-run the decisions. */
  readonly keyspace: Keyspace;
  /** The keyspace itself, for reads that decisions are made from. */
  bare: KeyspaceView;
  readonly nearbyReads: NearbyReads;
  readonly #chain: AuthorizerChain;
  readonly #records: Keyspace;
  #bundle: PolicyBundle;
  /** What holds under the bundle in force: parts by the names that they are followed by, decisions by themselves. */
  readonly #checks = new Map<unknown, (bundle: PolicyBundle) => unknown>();
  readonly #followed = new Set<string>();
  #settingsRevision: Revision | undefined;
  #fence: Fence = {};
  #causes: readonly Condition[] = [];
  #deadlines: readonly Deadline[] | undefined;
  readonly #options: GuardOptions;
  /** The bundle under which all checks last passed. */
  #checkedUnder: PolicyBundle;
  /** Undefined once it is verified. */
  #credential: UnverifiedCredential | undefined;
  /** Whether a replica has confirmed the policy revision during this request. */
  #confirmed = false;
  #confirming: Promise<void> | undefined;
  #committed = false;
  /** The highest policy revision that a response to this request has carried. */
  #seen: Revision = 0;

  private constructor(
    tenant: TenantUid,
    keyspace: KeyspaceView,
    chain: AuthorizerChain,
    bundle: PolicyBundle,
    { credential, ...options }: GuardOptions,
  ) {
    this.#options = options;
    this.#credential = credential;
    this.#checkedUnder = bundle;
    this.#chain = chain;
    this.tenant = tenant;
    this.bare = keyspace;
    this.#bundle = bundle;
    this.#requireIssued(bundle);
    if (options.issued) this.#checks.set(options.issued, (newer) => this.#requireIssued(newer));
    this.#records = options.sharesRound
      ? new SharedRound(keyspace.replicas.latestRevision, { nearby: true }).over(keyspace.records)
      : keyspace.records;
    this.nearbyReads = new NearbyReads(this.#records);
    const reads = this.nearbyReads.keyspace;
    this.keyspace = {
      get: (keys, consistency) =>
        this.#hasExpired ? Promise.reject(unauthorized()) : this.#checked(reads.get(keys, consistency), consistency),
      list: (request) => this.#checked(reads.list(request), request.consistency),
      propose: (batch, policyRevision) => this.#propose({ deadlines: this.#deadlines, ...batch }, policyRevision),
      watch: async (request, signal) => {
        const opening = keyspace.records.watch(request, signal);
        opening.catch(() => undefined);
        await this.confirmOnce().catch((error: unknown) => {
          opening.then((stream) => stream.close()).catch(() => undefined);
          throw error;
        });
        return opening;
      },
    };
  }

  /** Takes the cached bundle; loads it on the tenant's first request in this isolate. */
  static async open(
    tenant: TenantUid,
    keyspace: KeyspaceView,
    chain: AuthorizerChain,
    options: GuardOptions = {},
  ): Promise<RequestPolicy> {
    return new RequestPolicy(tenant, keyspace, chain, await policyFor(tenant, keyspace), options);
  }

  /**
   * Ties the request to the stored settings that authenticated it. Until its first write commits, newer settings reject it
   * with 429, and the entry point serves it again under those.
   */
  pinSettings(revision: Revision): void {
    this.#settingsRevision = revision;
    this.#requireSettings(this.#bundle);
  }

  /**
   * For a call of the controllers. Without an epoch, the first write ties the request to the epoch of that write. That write
   * gets 409 unless the `causes` hold.
   */
  pinFence(fence: Fence, causes: readonly Condition[] = []): void {
    this.#causes = causes;
    this.#fence = fence;
    this.#requireSettings(this.#bundle);
  }

  /** Gives the deadline to each later write that has none of its own. Through {@link bare}, only until one commits. */
  pinDeadline(deadline: Deadline): void {
    this.#deadlines = [deadline];
    this.bare = { ...this.bare, records: firstWriteBy(deadline)(this.bare.records) };
  }

  /** Undefined if the request has none. */
  get deadline(): Deadline | undefined {
    return this.#deadlines?.[0];
  }

  /** Whether the request is a controller's, and writes only while that record is unchanged. */
  dependsOn(key: string): boolean {
    return this.#causes.some((cause) => cause.key === key);
  }

  #requireSettings(bundle: PolicyBundle): void {
    checkFence(this.#fence, bundle);
    if (this.#settingsRevision !== undefined && (bundle.settings?.modRevision ?? 0) !== this.#settingsRevision)
      throw tooManyRequests('the settings of the cluster changed, please try again', 1);
  }

  get #dependsOnPolicy(): boolean {
    return (
      this.#checks.size > 0 || (this.#settingsRevision ?? this.#fence.epoch ?? this.#fence.generation) !== undefined
    );
  }

  /** Whether the request has written something, and so must not be served again. */
  get committed(): boolean {
    return this.#committed;
  }

  /** The issued credential that authenticated the request, if any. */
  get issued(): IssuedCredential | undefined {
    return this.#options.issued;
  }

  /** The issued credential with which the request's watch or stream ends, if any. */
  get endsWith(): IssuedCredential | undefined {
    return this.issued ?? this.#options.obtainedWith;
  }

  #requireIssued({ credentials }: PolicyBundle): void {
    if (this.issued && !this.#committed && !credentials.has(this.issued.id)) throw unauthorized();
  }

  /** A client can hold its body back until then. Lists do not ask, so that one that has begun runs to its end. */
  get #hasExpired(): boolean {
    const { issued, now } = this.#options;
    return issued !== undefined && now !== undefined && !this.#committed && remainingMs(issued, now()) <= 0;
  }

  /** What the authorizers decide from, under `bundle`. */
  data(bundle = this.#bundle): AuthorizationData {
    return { bundle, keyspace: this.#records, chain: this.#chain };
  }

  /** The bundle in force for this request; replaced when the policy moves. */
  get bundle(): PolicyBundle {
    return this.#bundle;
  }

  /**
   * Makes a decision that rests on the policy. `check` throws a StatusError to refuse. A refusal is only believed once
   * the policy is confirmed to be current; a consent is remembered and checked again when the policy moves.
   */
  async decide<T>(check: (bundle: PolicyBundle) => T | Promise<T>): Promise<T> {
    try {
      const result = await check(this.#bundle);
      this.#checks.set(check, check);
      return result;
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      if (!(await (this.#options.budget ? this.#refreshPassively() : this.#refresh()))) throw error;
      const result = await check(this.#bundle);
      this.#checks.set(check, check);
      return result;
    }
  }

  /**
   * A part of the policy, to act by. When a newer policy has another one by the time that something leaves,
   * {@link PolicyChangedError} is thrown, and what was done by it must be done anew. `name`: what it is; asked for again
   * under that name, the newer answer counts. `same` tells whether two answers ask for the same.
   */
  follow<T>(name: string, select: (bundle: PolicyBundle) => T, same: (a: T, b: T) => boolean): T {
    const taken = select(this.#bundle);
    this.#followed.add(name);
    this.#checks.set(name, (bundle) => {
      if (!same(taken, select(bundle))) throw new PolicyChangedError(name);
    });
    return taken;
  }

  /** Names of the parts that the request goes by at the moment. */
  get followed(): ReadonlySet<string> {
    return this.#followed;
  }

  /** Lets go of every part but these. */
  followOnly(names: ReadonlySet<string>): void {
    for (const name of this.#followed) {
      if (names.has(name)) continue;
      this.#followed.delete(name);
      this.#checks.delete(name);
    }
  }

  /**
   * The row of a resource: built-in, or of a CustomResourceDefinition as confirmed to be in force (a quorum round, for
   * custom and unknown resources only).
   */
  async resource(groupVersion: string, resource: string, apis: Apis = builtins): Promise<Resource | undefined> {
    const builtin = apis.get(groupVersion)?.get(resource);
    if (builtin !== undefined) return builtin;
    await this.confirm();
    return this.#bundle.resources.get(groupVersion)?.get(resource);
  }

  /** Makes sure that the bundle is current, and re-runs the decisions where it was not. */
  async confirm(): Promise<void> {
    await this.#refresh();
    await this.#recheck();
  }

  /** As {@link confirm}, but free if a read or write of this request has confirmed the policy. */
  async confirmOnce(): Promise<void> {
    if (this.#confirmed) await this.#verifyCredential();
    else {
      this.#confirming ??= this.#refresh().then(() => undefined);
      await this.#confirming;
    }
    if (!this.#committed) await this.#recheck();
  }

  /** The last step before a response: confirms whatever the request assumed and has not confirmed yet. */
  confirmResponse(): Promise<void> {
    return this.#dependsOnPolicy ? this.confirmOnce() : this.#verifyCredential();
  }

  /** For a change of policy that finds itself made already. The request that made it may not have reached every shard. */
  async enforce(): Promise<void> {
    if (!this.#committed) await this.bare.replicas.enforcePolicy(Math.max(this.#seen, this.#bundle.revision));
  }

  #noteRevision(revision: Revision): void {
    this.#seen = Math.max(this.#seen, revision);
    notePolicyRevision(this.tenant, revision);
  }

  /** As {@link confirm}, without waking the replicas. For responses that hold no stored object. */
  async confirmPassively(): Promise<void> {
    await this.#refreshPassively();
    await this.#recheck();
  }

  /** Throws 401 if the request's credential has been revoked. */
  async #verifyCredential(consistency: 'linearizable' | 'any' = 'linearizable'): Promise<void> {
    await this.#credential?.verify(consistency);
    this.#credential = undefined;
  }

  /** Whether a newer policy was in force, and is now loaded. */
  async #refresh(): Promise<boolean> {
    const [bundle] = await Promise.all([currentPolicy(this.tenant, this.bare), this.#verifyCredential()]);
    const newer = this.#take(bundle);
    this.#confirmed = true;
    return newer;
  }

  async #refreshPassively(): Promise<boolean> {
    if (this.#options.budget?.take(Date.now()) === false) return false;
    return this.#take(await passivePolicy(this.tenant, this.bare));
  }

  async #advance(revision: Revision): Promise<boolean> {
    if (revision <= this.#bundle.revision) return false;
    return this.#take(await policyAsOf(this.tenant, this.bare, revision));
  }

  /** Whether the bundle is newer than the one that was in force for this request. */
  #take(bundle: PolicyBundle): boolean {
    if (bundle.revision <= this.#bundle.revision) return false;
    this.#requireSettings(bundle);
    this.#requireIssued(bundle);
    this.#bundle = bundle;
    return true;
  }

  async #recheck(): Promise<void> {
    const bundle = this.#bundle;
    await this.#check(bundle);
    this.#checkedUnder = bundle;
  }

  async #check(bundle: PolicyBundle): Promise<void> {
    if (bundle === this.#checkedUnder) return;
    this.#requireSettings(bundle);
    for (const check of [...this.#checks.values()]) await check(bundle);
  }

  async #checked<T extends { policyRevision: Revision }>(read: Promise<T>, consistency: Consistency): Promise<T> {
    const { type } = consistency;
    // An unconfirmed read only prepares a conditional write, and may come from a cache.
    const confirms = !isUnconfirmed(consistency);
    if (confirms && this.#credential)
      await Promise.all([read, this.#verifyCredential(type === 'any' ? type : 'linearizable')]);
    const result = await read;
    this.#noteRevision(result.policyRevision);
    if (!this.#dependsOnPolicy) return result;
    await this.#advance(result.policyRevision);
    this.#confirmed ||= confirms;
    await this.#recheck();
    return result;
  }

  async #propose(batch: Batch, policyRevision?: Revision): Promise<ProposeResult> {
    if (this.#hasExpired) throw unauthorized();
    for (let attempt = 0; attempt < POLICY_ATTEMPTS; attempt++) {
      const added = [
        ...this.#causes,
        ...(this.#credential?.conditions ?? []),
        ...this.nearbyReads.conditionsFor(batch),
      ];
      const guarded = added.length > 0 ? { ...batch, conditions: [...batch.conditions, ...added] } : batch;
      const result = await this.#send(guarded, policyRevision);
      this.#noteRevision(result.policyRevision);
      if ('failed' in result) this.nearbyReads.checked(result.failed.type !== 'unchanged');
      if (result.ok) this.#noteCommit();
      else if ('failed' in result && result.policyRevision === this.#bundle.revision) this.#confirmed = true;
      if ('failed' in result && this.#causes.includes(result.failed))
        throw conflict({ group: '', name: 'record' }, result.failed.key, 'it has changed since the controller read it');
      if ('failed' in result && added.includes(result.failed)) await this.#verifyCredential();
      else if (!('policyMoved' in result) || policyRevision !== undefined) return result;
    }
    throw policyKeepsChanging();
  }

  #requireInTime(batch: Batch): void {
    if (!isLate(batch)) return;
    this.bare.replicas.unlock();
    throw new DeadlineExceededError();
  }

  #noteCommit(): void {
    this.#committed = true;
    this.nearbyReads.end();
    this.#confirmed = true;
    this.#credential = undefined;
    this.#causes = [];
    if (this.#dependsOnPolicy) this.#fence.epoch ??= this.#bundle.epoch.revision;
    this.#settingsRevision = undefined;
  }

  async #send(batch: Batch, policyRevision: Revision | undefined): Promise<ProposeResult> {
    this.#requireInTime(batch);
    const grouped = writesPolicy(batch);
    if (policyRevision !== undefined || !(grouped || this.#dependsOnPolicy))
      return this.bare.records.propose(batch, policyRevision);
    this.#take(await policyFor(this.tenant, this.bare));
    await this.#recheck();
    this.#requireInTime(batch);
    if (!grouped) return this.bare.records.propose(batch, this.#checkedUnder.revision);
    const { checkPolicyWrite } = this.#options;
    await checkPolicyWrite?.(this.#bundle, batch).catch(async () => {
      await this.confirm();
      await checkPolicyWrite(this.#bundle, batch);
    });
    const allowedBy = (bundle: PolicyBundle): Promise<boolean> =>
      Promise.all([this.#check(bundle), checkPolicyWrite?.(bundle, batch)]).then(
        () => true,
        () => false,
      );
    const work = commitPolicyWrite(this.tenant, { batch, keyspace: this.bare, allowedBy }).finally(() =>
      this.bare.replicas.unlock(),
    );
    this.#options.keep?.(work.catch(() => undefined));
    return work;
  }
}
