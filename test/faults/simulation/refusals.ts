import { ShardAbsentError, StorageLostError } from '../../../src/protocol/storage/keyspace.ts';
import { Violation } from './world.ts';

/**
 * Whether an error is of one of the expected types. The simulated group is never deleted and never loses its quorum, so
 * it is a violation to say so without naming replicas that did not respond: an operator would act on that.
 */
export function isRefusal(error: unknown, expected: readonly (new (...all: never[]) => Error)[]): error is Error {
  for (const claim of [error, (error as Error).cause]) {
    if (claim instanceof ShardAbsentError || (claim instanceof StorageLostError && claim.loss.unreachable.length === 0))
      throw new Violation(`false loss: ${claim.message}`);
  }
  return expected.some((type) => error instanceof type);
}
