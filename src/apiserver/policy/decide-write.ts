/** The one loop that repeats a write's decision, and the list of its reasons. */
import { StatusError } from '../../machinery/status/status.ts';
import { LONGEST_WRITE_MS } from '../request/deadline.ts';
import { policyKeepsChanging } from './group-commit.ts';
import { POLICY_ATTEMPTS, PolicyChangedError, type RequestPolicy } from './guard.ts';
import { StaleReadError } from './nearby-reads.ts';

type Reason = 'policyChanged' | 'staleRead' | 'recordChanged' | 'nameTaken' | 'allocationLost';

interface Rule {
  attempts?: number;
  ms?: number;
  /** The next attempt keeps the result of mutating admission, and so also what admission read and warned of. */
  keepsAdmission?: true;
}

/** In every case, the attempt has written nothing. */
const REASONS: Readonly<Record<Reason, Rule>> = {
  /** A part of the policy that the attempt followed has changed, such as a webhook or a custom resource's definition. */
  policyChanged: { attempts: POLICY_ATTEMPTS },
  /** A read from a nearby follower was out of date. Further attempts read from the leader. */
  staleRead: { attempts: 2 },
  /** The stored object is no longer the one that the attempt began with. */
  recordChanged: { ms: LONGEST_WRITE_MS },
  /** Another object has the generated name. */
  nameTaken: { attempts: 8, keepsAdmission: true },
  /** Another object has the chosen address or port. */
  allocationLost: { attempts: 50, keepsAdmission: true },
};

/** Thrown by an attempt to ask for another. */
export class Retry extends Error {
  readonly reason: Reason;
  /** What the write fails with once the reason has reached its bound. */
  readonly finalError: () => Error;

  constructor(reason: Reason, finalError: () => Error) {
    super(reason);
    this.reason = reason;
    this.finalError = finalError;
  }
}

interface Options {
  /** Lets the attempts read from a nearby follower. Not for writes of one request that run side by side. */
  nearby?: boolean;
  /** Called before a rejection is passed on. It returns a retry if the rejection rests on an outdated record. */
  recheck?: () => Promise<Retry | undefined>;
}

/**
 * Runs `attempt` until it ends for none of the {@link REASONS}, or one reaches its bound. Calls may nest: a part of the
 * policy that was followed before the call, and nearby reads that an outer call began, are for that call to retry.
 */
export async function decideWrite<T>(
  { warnings, policy }: { warnings: string[]; policy: RequestPolicy },
  attempt: (keepsAdmission: boolean) => Promise<T>,
  { nearby = false, recheck }: Options = {},
): Promise<T> {
  const [startedAt, warned, followed] = [Date.now(), warnings.length, new Set(policy.followed)];
  const reads = nearby && policy.nearbyReads.begin() ? policy.nearbyReads : undefined;
  const counts: Partial<Record<Reason, number>> = {};
  const discardInputs = (): void => {
    policy.followOnly(followed);
    reads?.discard();
  };
  const retryAfter = async (error: unknown): Promise<Retry | undefined> => {
    if (error instanceof Retry) return error;
    if (error instanceof PolicyChangedError && !followed.has(error.part))
      return new Retry('policyChanged', policyKeepsChanging);
    if (error instanceof StaleReadError && reads !== undefined) {
      reads.end();
      return new Retry('staleRead', () => error);
    }
    discardInputs();
    return error instanceof StatusError ? recheck?.() : undefined;
  };
  try {
    for (let keepsAdmission = false; ;) {
      try {
        const outcome = attempt(keepsAdmission);
        return await (reads?.verified(outcome) ?? outcome);
      } catch (error) {
        const retry = await retryAfter(error);
        if (retry === undefined) throw error;
        const { attempts = Infinity, ms = Infinity, keepsAdmission: keeps = false } = REASONS[retry.reason];
        const count = (counts[retry.reason] ?? 0) + 1;
        if (count >= attempts || Date.now() - startedAt > ms) throw retry.finalError();
        counts[retry.reason] = count;
        keepsAdmission = keeps;
      }
      if (keepsAdmission) continue;
      discardInputs();
      warnings.splice(warned);
    }
  } finally {
    policy.followOnly(followed);
    reads?.finish();
  }
}
