import type { Format } from '../../../src/protocol/commands.ts';
import type { Group } from '../../../src/protocol/group.ts';
import type { Layout } from '../../../src/protocol/layout.ts';
import type { MemoryBudget } from '../../../src/util/memory-budget.ts';
import type { StateMachine } from '../../keyspace/state.ts';
import type { Message } from '../../raft/types.ts';
import type { ResumeStore } from '../sql/resume-store.ts';
import type { WriteCount } from '../sql/write-count.ts';

/** What the driver needs of the Durable Object. */
export interface Host {
  id: number;
  group: Group | undefined;
  /** The isolate's budget. */
  memory: MemoryBudget;
  writeCount: WriteCount;
  resume: ResumeStore;
  now(): number;
  /** Gets the time of the applied log, which `now` must not stay far behind. */
  followLog(time: number): void;
  random(): number;
  /** Passes messages on to their receivers. */
  send(messages: readonly Message[]): void;
  /** Calls the members that no call is under way to, which measures the round trips and meets any fence. */
  greetPeers(): void;
  /** Resolves in a later macrotask, so that what was sent leaves before the next write. */
  yieldTask(): Promise<void>;
  /** Runs writes as one transaction. */
  transaction(write: () => void): void;
  /** Asks for the driver's `tick` at a time; undefined: no timer is needed. */
  setTimer(at: number | undefined): void;
  /** The replica falls silent: what must survive sleep is to be kept, and it wants to be woken at `alarm`. */
  sleep(alarm: number | undefined): void;
  /** No leader has been known for a while: watchers would hear nothing here, so they should go on elsewhere. */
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
  /** Asks a peer's state transfer for a chunk of state; rejects when it does not answer in time. */
  fetchState(peer: number, request: Uint8Array): Promise<Uint8Array>;
  /**
   * Passes a call on to the leader, for a Worker that cannot reach it; resolves with the leader's answer, rejects when
   * there is none in time.
   */
  forward(leader: number, body: Uint8Array, timeoutMs: number, operation: string): Promise<Uint8Array>;
  /** The core's assumptions are broken: build everything anew from disk. */
  fail(error: unknown): void;
  /** The space left below the storage quota. */
  freeBytes(state: StateMachine): number;
  /** Throws a refusal if the storage quota does not permit a proposal. */
  checkQuota(state: StateMachine, proposal: Uint8Array): void;
}
