/**
 * Recognizes a *heartbeat*: an update of a pod or node that a timer repeats, such as a status with a new timestamp. It
 * keeps the object's size, gives the controllers no work, and comes as long after the last update as that came after
 * the one before.
 */

import { type BatchCommand, stampOf } from '../../../../src/protocol/storage/commands.ts';
import { REGISTRY_PREFIX } from '../../../../src/protocol/storage/keyspace.ts';
import { HEADER, metaOf } from '../../../../src/protocol/storage/records.ts';
import type { StateMachine } from '../../../keyspace/state.ts';
import type { Version } from '../../../keyspace/storage.ts';

/** What kubelets report on. A periodic update of anything else may be that of a script that waits for it. */
const PREFIXES = ['pods/', 'minions/'].map((resource) => REGISTRY_PREFIX + resource);
const MIN_PERIOD_MS = 5_000;
/** By how much two periods may differ. Stamps are in whole seconds. */
const JITTER = { ms: 1_000, share: 1 / 20 };
/** A writer may send its updates one after the other, so a heartbeat waits only after this long without another of its writer. */
const WRITER_GAP_MS = 4_000;

export class Heartbeats {
  /** When each writer sent its last heartbeat, oldest first. */
  readonly #lastSeen = new Map<string, number>();

  /** Whether a batch of one put is a heartbeat that may wait now. */
  admit(command: BatchCommand, state: StateMachine, now: number): boolean {
    const current = replacedByHeartbeat(command, state);
    if (current === undefined) return false;
    for (const [writer, time] of this.#lastSeen) {
      if (now - time < WRITER_GAP_MS) break;
      this.#lastSeen.delete(writer);
    }
    const writer = writerOf(current);
    const isFirst = !this.#lastSeen.delete(writer);
    this.#lastSeen.set(writer, now);
    return isFirst;
  }
}

function replacedByHeartbeat({ operations: [put], proposal }: BatchCommand, state: StateMachine): Version | undefined {
  if (put?.type !== 'put' || put.work.length > 0 || !PREFIXES.some((one) => put.key.startsWith(one))) return undefined;
  const current = state.get(put.key);
  if (!current?.proposal || current.previous === 0 || current.record.length !== HEADER + put.body.length)
    return undefined;
  const period = stampOf(proposal) - stampOf(current.proposal);
  const earlier = period < MIN_PERIOD_MS ? undefined : state.version(current.previous)?.proposal;
  if (!earlier) return undefined;
  const earlierPeriod = stampOf(current.proposal) - stampOf(earlier);
  return Math.abs(period - earlierPeriod) <= JITTER.ms + period * JITTER.share ? current : undefined;
}

/** A replica is not told who writes. It assumes a pod's node, and one writer for all other objects. */
const writerOf = ({ record }: Version): string => metaOf(record).fields['spec.nodeName'] ?? '';
