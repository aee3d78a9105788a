/**
 * Makes writes conditional on a run's number in every Raft group that they reach, so that a stalled run cannot write
 * after its successor. See `protocol/storage/operation-record.ts`.
 */
import { atRevision } from '../../protocol/storage/at-revision.ts';
import {
  type Batch,
  type Condition,
  type Keyspace,
  type Operation,
  OverloadedError,
  PLAIN_META,
  type ProposeResult,
  type Revision,
} from '../../protocol/storage/keyspace.ts';
import { OPERATION_KEY, runNumberOf, SupersededError } from '../../protocol/storage/operation-record.ts';
import { intercept, type ShardView, wrap } from '../shared/view.ts';

const ATTEMPTS = 10;

export interface RunFence {
  /** Precedes each read and watch, except passive reads. Throws {@link SupersededError}. */
  open(): Promise<void>;
  /** The number on which the next write is conditional. 0: the record must be absent. */
  number(): Promise<Revision>;
}

type Propose = (batch: Batch) => Promise<ProposeResult>;

export const isFence = ({ key }: Condition): boolean => key === OPERATION_KEY;

/** Throws {@link SupersededError} if the fence has moved. */
async function proposeBehind(fence: RunFence, batch: Batch, propose: Propose): Promise<ProposeResult> {
  const condition = atRevision(OPERATION_KEY, (await fence.number()) || undefined);
  const result = await propose({ ...batch, conditions: [condition, ...batch.conditions] });
  if ('failed' in result && result.failed === condition) throw new SupersededError();
  return result;
}

/** For a whole cluster, or `main` alone. */
export function fenced<View extends ShardView>(view: View, fence: RunFence): View {
  const opened = intercept(view, (call) => fence.open().then(call));
  const propose: Keyspace['propose'] = (batch, policyRevision) =>
    proposeBehind(fence, batch, (each) => view.records.propose(each, policyRevision));
  return { ...view, ...opened, records: wrap(opened.records, { propose }) };
}

/** For the client of one shard beside `main`. */
export function fencedShard(shard: ShardView, main: Keyspace, fence: RunFence): ShardView {
  const propose: Propose = (batch) => proposeInShard(main, batch, (each) => shard.records.propose(each));
  return fenced({ ...shard, records: wrap(shard.records, { propose }) }, fence);
}

/**
 * Proposes to a shard beside `main`, where the fence of `batch` becomes a condition on the copy. A run's first write there
 * also stores its number, so the writes of earlier runs fail from then on.
 */
export async function proposeInShard(main: Keyspace, batch: Batch, propose: Propose): Promise<ProposeResult> {
  const fence = batch.conditions.find(isFence);
  if (fence === undefined) return propose(batch);
  const conditions = batch.conditions.filter((each) => each !== fence);
  // Without a number there is nothing to store, and `main` has checked that no run has begun.
  if (fence.type !== 'revision') return propose({ ...batch, conditions });
  const [key, number] = [OPERATION_KEY, String(fence.revision)];
  const isOwn: Condition = { type: 'field', key, field: 'number', value: number };
  const copy: Operation = { type: 'put', key, value: new Uint8Array(), meta: { ...PLAIN_META, fields: { number } } };
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const result = await propose({ ...batch, conditions: [isOwn, ...conditions] });
    if (!('failed' in result) || result.failed !== isOwn) return result;
    // Only `main` can tell a later run from one whose number was lost with the storage of `main`.
    if (runNumberOf(result.current) > fence.revision) {
      const [current] = (await main.get([key], { type: 'linearizable' })).records;
      if (runNumberOf(current) !== fence.revision) return { ...result, failed: fence };
    }
    const stored = await propose({ conditions: [atRevision(key, result.current?.modRevision)], operations: [copy] });
    if ('policyMoved' in stored) return stored;
  }
  throw new OverloadedError('other runs keep writing to the shard');
}
