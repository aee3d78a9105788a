/** Joins the batches of several writes into one, which commits or fails as a whole. */
import type { Batch, Condition, ProposeResult } from './keyspace.ts';
import { keysOf } from './keyspace.ts';
import { deadlinesOf } from './write-deadline.ts';

const covers = ({ key: tested }: Condition, key: string): boolean =>
  tested.endsWith('/') ? key.startsWith(tested) : key === tested;

/** All conditions are tested before any operation, so a batch can follow only those whose keys it neither tests nor writes. */
export const canFollow = (batch: Batch, writtenKeys: readonly string[]): boolean =>
  writtenKeys.every((key) => !keysOf(batch).includes(key) && !batch.conditions.some((one) => covers(one, key)));

export const joinBatches = (batches: readonly Batch[]): Batch => ({
  conditions: batches.flatMap(({ conditions }) => conditions),
  operations: batches.flatMap(({ operations }) => operations),
  returnsPrevious: batches.some(({ returnsPrevious }) => returnsPrevious) || undefined,
  deadlines: deadlinesOf(batches),
});

/** The result of each batch. Undefined for one that failed only because another's condition did. */
export function splitResult(batches: readonly Batch[], result: ProposeResult): (ProposeResult | undefined)[] {
  if ('failed' in result)
    return batches.map(({ conditions }) => (conditions.includes(result.failed) ? result : undefined));
  if (!result.ok) return batches.map(() => result);
  let end = 0;
  return batches.map(({ operations }) => {
    const start = end;
    end += operations.length;
    return { ...result, revisions: result.revisions.slice(start, end), previous: result.previous.slice(start, end) };
  });
}
