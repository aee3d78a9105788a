import type { StateMachine } from '../../keyspace/state.ts';
import type { RawNode } from '../../raft/node.ts';
import type { RaftLog } from '../sql/raft-log.ts';
import type { StateTransfer } from './transfer/transfer.ts';

/** What the parts of a driver share. */
export interface Core {
  readonly node: RawNode;
  readonly log: RaftLog;
  readonly transfer: StateTransfer;
  now(): number;
  random(): number;
  /** Replaced when a state transfer is installed. */
  state(): StateMachine;
  /** Waits briefly if no leader is known, or only `suspect`, a leader that the caller could not reach. */
  findLeader(suspect: number): Promise<void>;
  /** Appends a command to the log. Only for a leader. `keys`: those that it may write. */
  propose(kind: number, payload: Uint8Array, now: number, keys?: readonly string[]): void;
  /** Records activity, which postpones quiescence. */
  touch(now: number): void;
  /** Processes the Raft core's `Ready` in the next macrotask, so that all input until then forms one batch. */
  scheduleStep(): void;
  /** Sets the timer again. Call it when a deadline has changed. */
  arm(): void;
}
