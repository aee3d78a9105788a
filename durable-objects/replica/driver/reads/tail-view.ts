/**
 * Reads the state that this replica's whole log leads to. After a crash the stored state lags the log, and only a quorum
 * lets the driver apply the rest, so it is applied here to a second state machine that never writes.
 */
import type { Format } from '../../../../src/protocol/storage/commands.ts';
import type { LogPosition, ReplicaView } from '../../../../src/protocol/storage/replica-view.ts';
import type { Encoded, ListQuery } from '../../../../src/protocol/wire/messages.ts';
import type { Reservation } from '../../../../src/util/memory-budget.ts';
import { StateMachine } from '../../../keyspace/state.ts';
import type { Storage } from '../../../keyspace/storage.ts';
import type { RaftLog } from '../../sql/raft-log.ts';
import type { Host } from '../host.ts';
import { Rejection } from '../rejection.ts';
import { ReadServer, type ReadSource } from './read-server.ts';

const NO_DATA = new Uint8Array(0);
const STEP_BYTES = 1 << 20;
/** Above what a leader keeps uncommitted, together with what is applied and not written back. */
const MAX_TAIL_BYTES = 32 << 20;
/** Unused for this long, the tail gives way to other work, and the next page applies it again. */
const GRACE_MS = 5_000;

export interface ViewSource extends ReadSource {
  storage(): Storage;
  log: RaftLog;
  format: Format;
}

interface Tail extends LogPosition {
  state: StateMachine;
  /** The driver's state machine and its last write-back, on which `state` builds. */
  base: StateMachine;
  flushed: number;
}

const flushedIndex = (state: StateMachine): number => state.scalars.applied - state.unflushedEntries;

function neverWrite(): never {
  throw new Error('a view of the log is read-only');
}

export class TailView {
  readonly #host: Pick<Host, 'memory' | 'yieldTask'>;
  readonly #source: ViewSource;
  #tail: Tail | undefined;
  #memory: Reservation | undefined;

  constructor(host: Pick<Host, 'memory' | 'yieldTask'>, source: ViewSource) {
    this.#host = host;
    this.#source = source;
  }

  /** `isConfirmed`: a quorum has just confirmed the applied state, so later entries are not acknowledged yet. */
  open(isConfirmed: boolean): ReplicaView {
    const end = isConfirmed ? undefined : this.#logEnd();
    const { revision, time } = this.#stateAt(end).scalars;
    return { revision, lastWriteAt: time, unconfirmed: end };
  }

  list(end: LogPosition | undefined, query: ListQuery): Promise<Encoded<'list'>> {
    const { consistency } = query;
    // A restart takes the applied state back to the stored one, which may be older than a confirmed view.
    const lags = consistency.type === 'exact' && consistency.revision > (this.#source.state()?.scalars.revision ?? 0);
    const state = this.#stateAt(end ?? (lags ? this.#logEnd() : undefined));
    const isValid = (): boolean => state === this.#source.state() || state === this.#validTail()?.state;
    return new ReadServer(this.#host, { ...this.#source, state: () => (isValid() ? state : undefined) }).list(query);
  }

  release(): void {
    this.#tail = undefined;
    this.#memory?.release();
    this.#memory = undefined;
  }

  #logEnd(): LogPosition {
    const { log } = this.#source;
    const index = log.lastIndex();
    return { index, term: log.term(index)! };
  }

  /** A state machine that has applied the log up to `end` at least. Rejects if that entry is gone or replaced. */
  #stateAt(end: LogPosition | undefined): StateMachine {
    const base = this.#source.state();
    if (base === undefined) throw new Rejection('unavailable');
    if (end !== undefined && this.#source.log.term(end.index) !== end.term) throw new Rejection('compacted');
    if (end === undefined || end.index <= base.scalars.applied) return base;
    const tail = this.#validTail();
    if (tail?.index !== end.index || tail.term !== end.term) this.#apply(base, end);
    const { state } = this.#tail!;
    this.#memory?.release();
    this.#memory = this.#host.memory.charge(state.unflushedBytes);
    this.#memory.stalled(() => {
      this.#tail = undefined;
    }, GRACE_MS);
    return state;
  }

  #validTail(): Tail | undefined {
    const tail = this.#tail;
    return tail && tail.base === this.#source.state() && tail.flushed === flushedIndex(tail.base) ? tail : undefined;
  }

  #apply(base: StateMachine, end: LogPosition): void {
    this.release();
    const { log, format } = this.#source;
    const state = new StateMachine(this.#source.storage(), format, neverWrite);
    while (state.scalars.applied < end.index) {
      for (const { index, type, data } of log.entries(state.scalars.applied + 1, end.index + 1, STEP_BYTES))
        state.apply(index, type === 'normal' ? data : NO_DATA);
      state.takeFresh();
      state.prune();
      if (state.unflushedBytes > MAX_TAIL_BYTES) throw new Rejection('tooLarge');
    }
    this.#tail = { ...end, state, base, flushed: flushedIndex(base) };
  }
}
