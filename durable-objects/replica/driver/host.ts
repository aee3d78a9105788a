import type { Group } from '../../../src/protocol/groups/group.ts';
import type { Format } from '../../../src/protocol/storage/commands.ts';
import type { Layout } from '../../../src/protocol/storage/layout.ts';
import type { MemoryBudget, Reservation } from '../../../src/util/memory-budget.ts';
import type { StateMachine } from '../../keyspace/state.ts';
import type { Message } from '../../raft/types.ts';
import type { ResumeStore } from '../sql/resume-store.ts';
import type { WriteCount } from '../sql/write-count.ts';

/** All that the driver needs of the platform, so that tests can supply the clock, randomness and network. */
export interface Host {
  id: number;
  group: Group | undefined;
  /** The isolate's budget. */
  memory: MemoryBudget;
  /** Counts the changes that are not written back. By default a new charge of `memory`. */
  unflushed?: Reservation;
  writeCount: WriteCount;
  resume: ResumeStore;
  now(): number;
  /** Gets the time of the applied log, which `now` must not stay far behind. */
  followLog(time: number): void;
  random(): number;
  send(messages: readonly Message[]): void;
  /** Calls each member that has no call in flight, to measure round trips and to learn of a fence. */
  greetPeers(): void;
  /** Resolves in a later macrotask, so that what was sent leaves before the next write. */
  yieldTask(): Promise<void>;
  transaction(write: () => void): void;
  /** Schedules the driver's `tick`. Undefined cancels the timer. */
  setTimer(at: number | undefined): void;
  /** The driver is idle: save what must survive hibernation, and wake it at `alarm`. */
  sleep(alarm: number | undefined): void;
  /** Ends the watches, which would get no events here, so that they resume on another replica. */
  orphaned(): void;
  /** The leader wrote outbox rows, or found some when it took over. */
  notifyLoops(checksTelemetry?: boolean): void;
  /** Whether the control loops wait for timers that are not in the outbox. */
  hasTimers: boolean;
  /** Whether a replica is in the location where the leader should be, unless the shard's layout says. */
  prefers: (id: number) => boolean;
  /** Whether the replicas are in more than one location, given the shard's layout. */
  isSpread(layout: Layout | undefined): boolean;
  /** Whether expired history may wait for the next request instead of an alarm. */
  defersCompaction(): boolean;
  /** The format of entries that this code knows. */
  format: Format;
  /** The approximate size of one chunk of a state transfer. */
  chunkBytes: number;
  /** Fetches a chunk of a peer's state. Rejects on a timeout. */
  fetchState(peer: number, request: Uint8Array): Promise<Uint8Array>;
  /** Forwards a call to the leader, and resolves with its encoded response. Rejects on a timeout. */
  forward(leader: number, body: Uint8Array, timeoutMs: number, operation: string): Promise<Uint8Array>;
  /** Memory can no longer be trusted: stops the driver, and restarts it from disk. */
  fail(error: unknown): void;
  /** The space left below the storage quota. */
  freeBytes(state: StateMachine): number;
  /** Throws a rejection if the storage quota does not permit a proposal. */
  checkQuota(state: StateMachine, proposal: Uint8Array): void;
}
