import { crc32 } from 'node:zlib';
import { FAULT_NAMES } from './adversary.ts';
import { COUNTED_WRITES } from './disk.ts';
import { EXPECTED as OF_LIFECYCLE } from './lifecycle/expected.ts';
import type { Outcome } from './run.ts';
import { SCENARIOS, type Scenario } from './scenario.ts';

/** What a run of many seeds must have seen at least once; beside each fault of the adversary. */
const OF_STORAGE = [
  ...FAULT_NAMES.map((name) => `fault: ${name}`),
  ...Object.values(COUNTED_WRITES),
  'refused: NoSpaceError',
  'fault: message lost',
  'fault: message lost in a partition',
  'fault: message duplicated',
  'fault: message delayed',
  'fault: message overtaken',
  'fault: crash within a write',
  'fault: unsynced writes lost',
  'fault: alarm duplicated',
  'fault: alarm lost',
  'fault: evicted while quiet',
  'fault: evicted before the write-back',
  'role: leader resumed in doubt',
  'fault: woken',
  'fault: slow watcher',
  'fault: crash in a transfer of state',
  'operator: replica replaced',
  'operator: only replica replaced',
  'operator: all replicas replaced',
  ...[1, 3, 5].map((voters) => `operator: moved to ${voters}`),
  'storage: replica purged',
  'storage: all history dropped',
  'storage: revision jumped',
  'isolate: starts when no first member is left',
  'isolate: record from the cache',
  'isolate: list from the cache',
  'isolate: lists share a read',
  'isolate: updates share a batch',
  'isolate: watches of the same',
  'operation: list with read-ahead',
  ...['nearget', 'nearlist', 'outcome', 'stale read refused', 'read checked'].map((what) => `nearby: ${what}`),
  'message: stored',
  'log: proposals share an entry',
  'controllers: replaced',
  'controllers: fenced',
  'role: leader resumed',
  'watch: resumed',
  'watch: compacted',
  'operator: leadership handed over',
  'membership: with a learner',
  'membership: joint',
  'membership: voters only',
  'state: chunk',
  'state: transfer goes on where it stopped',
  'state: taken over',
  'call depth: near the limit',
  'level: raised',
  'level: too high for rolled back code',
  'role: follower to pre-candidate',
  'role: pre-candidate to candidate',
  'role: candidate to leader',
  'role: candidate to follower',
  'role: leader to follower',
  ...['pre-vote', 'pre-vote-response', 'vote', 'vote-response', 'append', 'append-response'].map(
    (type) => `message: ${type}`,
  ),
  ...['heartbeat', 'heartbeat-response', 'read-index', 'read-index-response', 'snapshot', 'timeout-now'].map(
    (type) => `message: ${type}`,
  ),
];

const EXPECTED: Record<Scenario, readonly string[]> = { storage: OF_STORAGE, lifecycle: OF_LIFECYCLE };
/** Few seeds of a scenario need not meet every fault; so many must. */
const ENOUGH_SEEDS = 50;

/** Adds up what the seeds of a run counted. */
export class Report {
  readonly failed: Outcome[] = [];
  seeds = 0;
  operations = 0;
  events = 0;
  simulatedMs = 0;
  /** Of all runs, in whatever order they came. */
  #digest = 0;
  readonly #counts = new Map<string, number>();
  readonly #played: Record<Scenario, number> = { storage: 0, lifecycle: 0 };

  add(scenario: Scenario, outcome: Outcome): void {
    if (this.#played[scenario]++ === 0)
      for (const what of EXPECTED[scenario]) this.#counts.set(what, this.#counts.get(what) ?? 0);
    this.seeds++;
    this.operations += outcome.operations;
    this.events += outcome.events;
    this.simulatedMs += outcome.simulatedMs;
    this.#digest ^= crc32(`${outcome.seed} ${outcome.digest}`);
    for (const [what, times] of outcome.counts) this.#counts.set(what, (this.#counts.get(what) ?? 0) + times);
    if (outcome.error !== undefined) this.failed.push(outcome);
  }

  /** The same for every run of the same seeds with the same options. */
  get digest(): string {
    return (this.#digest >>> 0).toString(16).padStart(8, '0');
  }

  /** What should have come about and did not. */
  missing(): string[] {
    const judged = SCENARIOS.filter((scenario) => this.#played[scenario] >= ENOUGH_SEEDS);
    return judged.flatMap((scenario) => EXPECTED[scenario]).filter((what) => this.#counts.get(what) === 0);
  }

  /** Every count, a line each. */
  lines(): string[] {
    const width = Math.max(...[...this.#counts.values()].map((times) => String(times).length));
    return [...this.#counts].sort().map(([what, times]) => `${String(times).padStart(width)} ${what}`);
  }
}
