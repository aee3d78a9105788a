/**
 * A write carries the deadline of its request through every layer, and no attempt of it is sent after that. A batch
 * that a layer makes to undo or complete a write has none.
 */
import type { Batch, Deadline } from './keyspace.ts';

export const NO_DEADLINE: Deadline = () => false;

/** A deadline passed before the batch was sent. Nothing was written. */
export class DeadlineExceededError extends Error {
  constructor() {
    super('the deadline of the request has passed');
  }
}

export const isLate = ({ deadlines }: Pick<Batch, 'deadlines'>): boolean =>
  deadlines?.some((hasPassed) => hasPassed()) === true;

/**
 * Call it before each attempt. A batch of several requests stops at the first of their deadlines, and the others send
 * their writes again. They cannot if an earlier attempt `mayBeDone`, so then it stops only at the last.
 */
export function requireInTime(batch: Pick<Batch, 'deadlines'>, mayBeDone: boolean = false): void {
  if (isLate(batch) && (!mayBeDone || batch.deadlines!.every((hasPassed) => hasPassed())))
    throw new DeadlineExceededError();
}

/** The deadlines of a batch that combines the writes of several requests. */
export const deadlinesOf = (writes: readonly Pick<Batch, 'deadlines'>[]): Deadline[] =>
  writes.flatMap(({ deadlines }) => deadlines ?? NO_DEADLINE);
