/**
 * The request that changes the policy can fail before it has raised the floor of the leases shard. So an isolate trusts
 * that floor only shortly after `main` has confirmed the policy revision. Only requests for leases cause a confirmation.
 */

import type { Consistency, PolicyReader, Revision } from '../../protocol/storage/keyspace.ts';
import type { Keep } from '../../protocol/wire/channel.ts';
import { elapsedSince } from '../../util/elapsed.ts';
import { type ShardView, wrap } from '../shared/view.ts';

/** How long after its commit a change of policy can be unknown to a request for leases. */
const VALID_MS = 5_000;
/** From this age on, one request renews the confirmation in the background. */
const RENEW_MS = VALID_MS / 2;

/** What an isolate caches. It holds no promise, because the request that renews it can be cancelled. */
export interface Confirmed {
  /** No policy revision above this one was committed before `at`. */
  policy: Revision;
  at: number;
  renewalAt: number;
}

export const unconfirmed = (): Confirmed => ({ policy: 0, at: -Infinity, renewalAt: -Infinity });

export interface ConfirmationOptions {
  /** The runtime's `waitUntil`. Absent: nothing is renewed in the background. */
  keep?: Keep;
  /** Confirms the policy revision without waking `main`. Undefined if that takes a linearizable read. */
  readIdle?: () => Promise<Revision | undefined>;
  /** For passive reads, which neither give nor need a confirmation. */
  isPassive?: boolean;
}

export class PolicyConfirmation {
  /** `main`. Its linearizable reads and its commits count as confirmations, so a busy isolate needs no other. */
  readonly main: ShardView;
  readonly #confirmed: Confirmed;
  readonly #options: ConfirmationOptions;

  constructor(main: ShardView, confirmed: Confirmed, options: ConfirmationOptions) {
    this.#confirmed = confirmed;
    this.#options = options;
    this.main = options.isPassive ? main : this.#observed(main);
  }

  /** A policy revision that was in force within {@link VALID_MS}. Throws if that takes a quorum that `main` lacks. */
  async recent(): Promise<Revision> {
    if (this.#isValid()) this.#renewIfDue();
    else await this.#confirm();
    return this.#confirmed.policy;
  }

  /** The same for a read. One that may be stale itself is content with a replica of `main`. */
  async forRead({ type }: Consistency): Promise<Revision> {
    if (type === 'linearizable' || this.#isValid()) return this.recent();
    return (await this.main.records.get([], { type: 'any' })).policyRevision;
  }

  #isValid(): boolean {
    return this.#options.isPassive === true || elapsedSince(this.#confirmed.at) < VALID_MS;
  }

  #renewIfDue(): void {
    const { at, renewalAt } = this.#confirmed;
    const { keep } = this.#options;
    if (keep === undefined || Math.min(elapsedSince(at), elapsedSince(renewalAt)) < RENEW_MS) return;
    this.#confirmed.renewalAt = Date.now();
    // If the failure lasts, the request that finds the confirmation expired reports it.
    keep(this.#confirm().catch(() => undefined));
  }

  async #confirm(): Promise<void> {
    const startedAt = Date.now();
    const policy = await this.#options.readIdle?.();
    if (policy === undefined) await this.main.policy.policyRevision();
    else this.#note(policy, startedAt);
  }

  /** A response may be slow, so it counts from the start of its call. */
  #note(policy: Revision, startedAt: number): void {
    const confirmed = this.#confirmed;
    confirmed.policy = Math.max(confirmed.policy, policy);
    if (elapsedSince(startedAt) < elapsedSince(confirmed.at)) confirmed.at = startedAt;
  }

  #observed(main: ShardView): ShardView {
    const observe = async <T>(call: () => Promise<T>, policyOf: (result: T) => Revision | undefined): Promise<T> => {
      const startedAt = Date.now();
      const result = await call();
      const policy = policyOf(result);
      if (policy !== undefined) this.#note(policy, startedAt);
      return result;
    };
    const records = wrap(main.records, {
      get: (keys, consistency) =>
        observe(
          () => main.records.get(keys, consistency),
          ({ policyRevision }) => (consistency.type === 'linearizable' ? policyRevision : undefined),
        ),
      propose: (batch, policyRevision) =>
        observe(
          () => main.records.propose(batch, policyRevision),
          (result) => (result.ok && batch.operations.length > 0 ? result.policyRevision : undefined),
        ),
    });
    const policy: PolicyReader = {
      policyRevision: () => observe(() => main.policy.policyRevision(), Number),
      policyChanges: (after) => main.policy.policyChanges(after),
    };
    return { ...main, records, policy };
  }
}
