import {
  answersAgree,
  checkLinearizable,
  checkWatch,
  exactlyOnce,
  type Listing,
  listsShowOneState,
  type Operation,
  revisionsRise,
  type Shown,
  settleUnknown,
  type Truth,
} from '../../support/history/index.ts';
import type { Watching } from './watcher.ts';
import { Violation } from './world.ts';

/** The revisions above `from` and up to `to`, which a compaction skipped. */
export interface Jump {
  from: number;
  to: number;
}

/** All that clients did and saw. */
export class History {
  readonly operations: Operation[] = [];
  readonly lists: Listing[] = [];
  readonly watches: Watching[] = [];
  /** Values of writes that were rejected as certainly not applied. */
  readonly rejected = new Set<string>();
  /** The value that each update was decided on, by the value that it writes. */
  readonly decidedOn = new Map<string, string>();
  /** Records that came from an isolate's cache. They may be stale, but must have been committed. */
  readonly cached: (Shown & { key: string })[] = [];
  /** What a write had read nearby, and when it was sent, by the value that it writes. */
  readonly preconditions = new Map<string, { key: string; revision: number; start: number }>();
  /** Requests to the keyspace; the run ends when there were enough. */
  begun = 0;

  /** Throws a Violation unless all agrees with what was committed. Every open watch has had time to get to `final`. */
  check(truth: Truth, jumps: readonly Jump[], final: number): void {
    const { operations, lists, watches, rejected } = this;
    const faults = [
      ...gaps(truth, jumps),
      ...exactlyOnce(operations, truth).map((fault) => `exactly once: ${fault}`),
      ...truth.steps
        .filter(({ value }) => rejected.has(value))
        .map(({ value }) => `rejected write: ${value} is stored`),
      ...answersAgree(operations, truth).map((fault) => `answers: ${fault}`),
      ...this.#lostUpdates(truth),
      ...this.#staleReads(truth),
      ...this.cached
        .filter(({ key, value, revision }) => truth.at(revision)?.key !== key || truth.at(revision)?.value !== value)
        .map(({ key, value, revision }) => `cache: ${key} never was ${value} at ${revision}`),
      ...revisionsRise(operations).map((fault) => `revisions: ${fault}`),
      ...listsShowOneState(lists, operations, truth).map((fault) => `lists: ${fault}`),
      ...watches.flatMap(({ record, over }) => checkWatch(record, truth, over ? undefined : final)),
      ...watches.flatMap((watch) => crossings(watch, jumps)),
    ];
    if (faults.length > 0) throw new Violation(faults.slice(0, 10).join('\n'));
    const known = new Map(truth.steps.map(({ revision, value }) => [revision, value]));
    const verdict = checkLinearizable(settleUnknown(operations, truth), known);
    if (verdict.ok) return;
    const open = verdict.stuck.map((operation) => `\n  ${JSON.stringify(operation)}`).join('');
    throw new Violation(`linearizability of ${verdict.key}: ${verdict.reason}; no place for one of${open}`);
  }

  /** No write commits on a read that misses a change which was acknowledged before the write was sent. */
  #staleReads(truth: Truth): string[] {
    return truth.steps.flatMap(({ value }) => {
      const read = this.preconditions.get(value);
      if (read === undefined) return [];
      const missed = this.operations.find(
        ({ key, end, outcome }) =>
          end < read.start &&
          key.startsWith(read.key) &&
          outcome.type === 'done' &&
          outcome.revision! > read.revision &&
          truth.at(outcome.revision!)?.key === key,
      );
      return missed === undefined ? [] : [`stale precondition: ${value} missed ${JSON.stringify(missed)}`];
    });
  }

  #lostUpdates(truth: Truth): string[] {
    return truth.steps.flatMap(({ value, replaced }) => {
      const read = this.decidedOn.get(value);
      if (read === undefined || read === replaced?.value) return [];
      return [`lost update: ${value} was decided on ${read} and replaced ${replaced?.value}`];
    });
  }
}

/** Revisions follow one another, except where they jump. */
function gaps({ steps }: Truth, jumps: readonly Jump[]): string[] {
  let last = 0;
  return steps.flatMap(({ revision }) => {
    for (const { from, to } of jumps) if (from === last) last = to;
    const expected = last + 1;
    last = revision;
    return revision === expected ? [] : [`revisions: ${expected} was never committed`];
  });
}

/** No watch goes on across a jump: its reader must list again. */
function crossings({ record: { name, start, seen } }: Watching, jumps: readonly Jump[]): string[] {
  const first = start.type === 'after' ? start.revision : seen.find(({ type }) => type === 'synced')?.revision;
  const last = seen.findLast(({ type }) => type !== 'compacted')?.revision;
  if (first === undefined || last === undefined) return [];
  return jumps.filter(({ to }) => first < to && to <= last).map(({ to }) => `jump: ${name} goes on past ${to}`);
}
