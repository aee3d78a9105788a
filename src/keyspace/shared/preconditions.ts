/**
 * `unchanged` conditions travel beside a proposal, and the leader checks them. The log's format has no such condition.
 */
import type { Batch, Condition, ProposeResult } from '../../protocol/storage/keyspace.ts';
import type { Precondition } from '../../protocol/storage/nearby.ts';

/** The leader found the precondition at this index unmet, and proposed nothing. */
export class PreconditionError extends Error {
  readonly index: number;

  constructor(index: number) {
    super('what the write was decided on has changed');
    this.index = index;
  }
}

const isPrecondition = (condition: Condition): condition is Extract<Condition, { type: 'unchanged' }> =>
  condition.type === 'unchanged';

/** Splits a batch for `propose`. */
export async function withPreconditions(
  batch: Batch,
  propose: (logged: Batch, preconditions: readonly Precondition[]) => Promise<ProposeResult>,
): Promise<ProposeResult> {
  const preconditions = batch.conditions.filter(isPrecondition);
  if (preconditions.length === 0) return propose(batch, preconditions);
  const conditions = batch.conditions.filter((condition) => !isPrecondition(condition));
  try {
    return await propose({ ...batch, conditions }, preconditions);
  } catch (error) {
    if (!(error instanceof PreconditionError)) throw error;
    return { ok: false, failed: preconditions[error.index]!, current: undefined, policyRevision: 0 };
  }
}
