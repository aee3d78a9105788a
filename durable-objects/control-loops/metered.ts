/** Charges what the loops do to their budget, in writes or in what costs as much (`src/apiserver/metrics/cost.ts`). */

import type { LoopConnection } from '../../src/controllers/connection.ts';
import type { Batch, Keyspace, ListPage, StoredRecord } from '../../src/protocol/keyspace.ts';
import type { Priority, WriteBudget } from './write-budget.ts';

/** An alarm, a notification and the record of attempts. */
export const RUN_COST = 1;
const READ_COST = 1 / 20;
const COST_PER_ROW_READ = 1 / 2_000;
const COST_PER_BYTE_READ = 1 / 2 ** 21;
const COST_PER_BYTE_WRITTEN = 1 / 2 ** 16;
const COST_PER_ITEM_QUEUED = 1 / 3;
/** A call that ends without a response may have used all the CPU time that it is allowed. */
const ABORTED_CALL_COST = 20;

const REFUSAL = {
  reason: 'TooManyRequests',
  message: 'the controllers have used up spec.limits.controllerWritesPerHour',
};

const costOfRecords = (records: readonly (StoredRecord | undefined)[]): number =>
  records.reduce((sum, record) => sum + COST_PER_ROW_READ + (record?.value.length ?? 0) * COST_PER_BYTE_READ, 0);

const costOfPage = ({ records, removed = [] }: ListPage): number =>
  costOfRecords(records) + removed.length * COST_PER_ROW_READ;

const costOfBatch = ({ operations }: Batch): number =>
  operations.reduce((sum, one) => sum + ('work' in one ? (one.work?.length ?? 0) * COST_PER_ITEM_QUEUED : 0), 1);

export function metered(connection: LoopConnection, budget: WriteBudget, priority: Priority): LoopConnection {
  const charge = (cost: number): Promise<void> => budget.charge(priority, cost);

  async function read<T>(call: Promise<T>, cost: (result: T) => number): Promise<T> {
    const [result] = await Promise.all([call, charge(READ_COST)]);
    await charge(cost(result));
    return result;
  }

  async function api(request: Request): Promise<Response> {
    const isRead = request.method === 'GET';
    if (!isRead && !budget.allowsWrite(priority, request.method === 'POST'))
      return Response.json(REFUSAL, { status: 429 });
    const bytes = Number(request.headers.get('content-length'));
    await charge(isRead ? READ_COST : Math.max(1, bytes * COST_PER_BYTE_WRITTEN));
    return connection.api(request).catch(async (error: unknown) => {
      await charge(ABORTED_CALL_COST);
      throw error;
    });
  }

  const keyspace: Keyspace = {
    get: (keys, consistency) => read(connection.keyspace.get(keys, consistency), (got) => costOfRecords(got.records)),
    list: (request) => read(connection.keyspace.list(request), costOfPage),
    async propose(batch, policyRevision) {
      await charge(costOfBatch(batch));
      return connection.keyspace.propose(batch, policyRevision);
    },
    watch: (request, signal) => connection.keyspace.watch(request, signal),
  };
  const work: LoopConnection['outbox']['work'] = (limit, notOlderThan) =>
    read(connection.outbox.work(limit, notOlderThan), (rows) => rows.length * COST_PER_ROW_READ);
  // The rest is inherited, not copied, because `config` and `metrics` change.
  return Object.create(connection, { api: { value: api }, keyspace: { value: keyspace }, outbox: { value: { work } } });
}
