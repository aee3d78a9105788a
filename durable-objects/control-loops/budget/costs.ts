/** What the controllers' work costs, in writes or in what is billed as much (`src/apiserver/metrics/cost.ts`). */
import type { Batch, StoredRecord } from '../../../src/protocol/storage/keyspace.ts';

/** An alarm, a notification and the record of attempts. */
export const WAKE_COST = 1;
export const READ_COST: number = 1 / 20;
export const COST_PER_OUTBOX_ROW: number = 1 / 10_000;
/** One write for about 50 ms of computation. */
export const COST_PER_STEP: number = 1 / 5_000_000;
/** A call that ends without a response may have used all the CPU time that it is allowed. */
export const ABORTED_CALL_COST = 20;
const COST_PER_RECORD_READ = 1 / 2_000;
const COST_PER_BYTE_WRITTEN = 1 / 2 ** 16;
const COST_PER_ITEM_QUEUED = 1 / 3;

export interface ReadResult {
  records: readonly (StoredRecord | undefined)[];
  removed?: readonly string[];
}

/** Their bytes are charged as computation. */
export const costOfRecords = ({ records, removed = [] }: ReadResult): number =>
  (records.length + removed.length) * COST_PER_RECORD_READ;

export const costOfWrite = (bytes: number): number => Math.max(1, bytes * COST_PER_BYTE_WRITTEN);

export const costOfBatch = ({ operations }: Batch): number =>
  operations.reduce((sum, one) => sum + ('work' in one ? (one.work?.length ?? 0) * COST_PER_ITEM_QUEUED : 0), 1);
