/** The deadline of an operation with several writes. It does not begin late, but once it may have written, it finishes. */
import {
  type Batch,
  type Deadline,
  type Keyspace,
  OutcomeUnknownError,
  type ProposeResult,
} from '../../protocol/storage/keyspace.ts';
import { requireInTime } from '../../protocol/storage/write-deadline.ts';
import { wrap } from './view.ts';

type Send = (batch: Batch) => Promise<ProposeResult>;
type Sender = (batch: Batch, send: Send) => Promise<ProposeResult>;

const senders = new WeakMap<Keyspace, Sender>();

/** A layer for one operation. A batch with deadlines of its own passes unchanged, because it may hold others' writes. */
export function firstWriteBy(deadline: Deadline): (records: Keyspace) => Keyspace {
  let deadlines: Deadline[] | undefined = [deadline];
  const sender: Sender = async (batch, send) => {
    if (batch.deadlines !== undefined) return send(batch);
    requireInTime({ deadlines });
    try {
      const result = await send({ ...batch, deadlines });
      if (result.ok) deadlines = undefined;
      return result;
    } catch (error) {
      if (error instanceof OutcomeUnknownError) deadlines = undefined;
      throw error;
    }
  };
  return (records) => {
    const layer = wrap(records, {
      propose: (batch, policyRevision) => sender(batch, (timed) => records.propose(timed, policyRevision)),
    });
    senders.set(layer, sender);
    return layer;
  };
}

/** Gives the deadline of `records`, if it has one, to a write that another request's keyspace may send. */
export const withDeadlineOf = (records: Keyspace, batch: Batch, send: Send): Promise<ProposeResult> =>
  senders.get(records)?.(batch, send) ?? send(batch);
