import type { Controller } from '../../src/protocol/controller-work.ts';
import type { WorkItem } from '../../src/protocol/keyspace.ts';
import type { Outcome } from './outcome.ts';
import type { Task } from './task.ts';

/** New outbox rows read at a time, at least. */
const BATCH = 200;
/** While many rows repeat an item, more are read at a time, because each read runs the repeated items again. */
const MAX_BATCH = 4_000;
const MAX_BATCH_BYTES = 1 << 20;
const FIRST_DELAY_MS = 500;
const MAX_DELAY_MS = 5_000;
const MANY_TRIES = 100;
/** The delay after many tries, and the longest cooldown. */
const RARE_DELAY_MS = 60_000;
/** A notification retries the items whose last attempt is at least this old. */
const RETRY_AGE_MS = 1_000;
/** Keeps repeated walks over a large collection to a fraction of the time. */
const COOLDOWN_PER_PAGE_MS = 250;

const delayOf = (tries: number): number =>
  tries > MANY_TRIES ? RARE_DELAY_MS : Math.min(FIRST_DELAY_MS * 2 ** (tries - 1), MAX_DELAY_MS);

export interface Row {
  id: number;
  loop: Exclude<WorkItem['loop'], 'cluster'> | Controller;
  item: string;
  /** The time before which the handler must not run. */
  at?: number;
}

/** An item of work. Its first row stays in the outbox until a run that started after its last row is done. */
export interface Entry extends Row {
  due: number;
  /** End of the cooldown, which neither a new row nor a notification shortens. */
  notBefore: number;
  lastRun: number | undefined;
  /** Consecutive runs that ended with `later`. */
  tries: number;
  task: Task | undefined;
  /** Whether another row arrived during the task. */
  dirty: boolean;
}

const keyOf = ({ loop, at = 0, item }: Omit<Row, 'id'>): string => `${loop} ${at} ${item}`;

/** Decides when each item of the outbox runs. */
export class WorkQueue {
  readonly #entries = new Map<string, Entry>();
  #batch = BATCH;

  /** How many rows to read. Waiting rows come first, so the batch grows with them to keep the total linear. */
  get window(): number {
    const waiting = [...this.#entries.values()].filter(({ lastRun }) => lastRun !== undefined).length;
    return Math.max(this.#entries.size, waiting + Math.max(this.#batch, waiting >> 2));
  }

  /** Infinity without entries. */
  get nextDue(): number {
    return [...this.#entries.values()].reduce((first, { due }) => Math.min(first, due), Infinity);
  }

  /** Takes in the head of the outbox. Returns the ids of rows that repeat an item, which can be removed. */
  update(rows: readonly Row[], now: number): number[] {
    const present = new Set(rows.map(({ id }) => id));
    for (const [key, { id }] of this.#entries) if (!present.has(id)) this.#entries.delete(key);
    const duplicates: number[] = [];
    for (const row of rows) {
      const entry = this.#entries.get(keyOf(row));
      if (entry === undefined) {
        const fresh = { due: now, notBefore: 0, lastRun: undefined, tries: 0, task: undefined, dirty: false };
        this.#entries.set(keyOf(row), { ...row, ...fresh });
      } else if (entry.id !== row.id) {
        duplicates.push(row.id);
        runAgain(entry, now);
      }
    }
    const longest = rows.reduce((most, { item }) => Math.max(most, item.length), 1);
    const fitting = Math.min(MAX_BATCH, Math.floor(MAX_BATCH_BYTES / longest));
    this.#batch = duplicates.length > BATCH / 4 ? Math.max(BATCH, fitting) : BATCH;
    return duplicates;
  }

  /** Longest wait first. */
  due(now: number): Entry[] {
    return [...this.#entries.values()].filter(({ due }) => due <= now).sort((a, b) => a.due - b.due);
  }

  /** Something changed, which items that ended with `later` may be waiting for. */
  notify(now: number): void {
    for (const entry of this.#entries.values())
      if (entry.tries > 0 && now - entry.lastRun! >= RETRY_AGE_MS) hasten(entry, now);
  }

  get hasTasks(): boolean {
    return [...this.#entries.values()].some(({ task }) => task !== undefined);
  }

  /** Postpones an entry. It counts as waiting, so that the rows behind it are read. */
  hold(entry: Entry, until: number, now: number): void {
    entry.lastRun ??= now;
    entry.tries = 0;
    entry.due = Math.max(entry.due, until);
  }

  /** Makes every entry due. */
  wake(now: number): void {
    for (const entry of this.#entries.values()) hasten(entry, now);
  }

  /** Records a step of the entry's task. Returns whether its row can be removed. */
  settle(entry: Entry, outcome: Outcome | 'paused', now: number): boolean {
    if (typeof outcome === 'object' && 'unblocks' in outcome) {
      for (const item of outcome.unblocks) {
        const waiting = this.#entries.get(keyOf({ loop: entry.loop, item }));
        if (waiting === undefined) continue;
        waiting.notBefore = now;
        runAgain(waiting, now);
      }
      return this.settle(entry, 'done', now);
    }
    entry.lastRun = entry.due = now;
    if (outcome === 'paused') return false;
    if (outcome === 'done' && !entry.dirty) return this.#entries.delete(keyOf(entry));
    // A finished deletion leaves nothing to walk again; a recount does.
    const repeats = outcome !== 'done' || entry.loop === 'resourcequota';
    entry.notBefore = now + (repeats ? Math.min(entry.task!.pauses * COOLDOWN_PER_PAGE_MS, RARE_DELAY_MS) : 0);
    entry.tries = outcome === 'later' ? entry.tries + 1 : 0;
    const delay = typeof outcome === 'object' ? outcome.again : delayOf(entry.tries);
    entry.due = Math.max(entry.notBefore, entry.dirty ? now : now + delay);
    entry.task = undefined;
    entry.dirty = false;
    return false;
  }
}

function runAgain(entry: Entry, now: number): void {
  entry.dirty = entry.task !== undefined;
  entry.tries = 0;
  hasten(entry, now);
}

function hasten(entry: Entry, now: number): void {
  entry.due = Math.min(entry.due, Math.max(now, entry.notBefore));
}
