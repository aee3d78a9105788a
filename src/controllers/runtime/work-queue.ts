import type { Queue } from '../../protocol/services/control-loops.ts';
import { type Retry, retryOf } from './backoff.ts';
import type { Result } from './outcome.ts';
import type { Task } from './task.ts';

/** New outbox rows read at a time, at least. */
const BATCH = 200;
/** While many rows repeat an item, more are read at a time, because each read runs the repeated items again. */
const MAX_BATCH = 4_000;
const MAX_BATCH_BYTES = 1 << 20;
/** Rows behind a backlog that are read at a time, at most. */
const LOOKAHEAD = 1_000;
/** A controller with this many due items has a backlog. */
const BACKLOG = BATCH / 2;
/** New work retries a waiting item once its last attempt is this old. */
const RETRY_AGE_MS = 1_000;
/** Keeps repeated walks over a large collection to a fraction of the time. */
const COOLDOWN_PER_PAGE_MS = 250;
const MAX_COOLDOWN_MS = 60_000;
/** After this many fruitless runs, an item that asks to run again at once is retried with backoff. */
const MAX_SPINS = 2;
/** Further delays are forgotten in hibernation, and those items run once too early. */
const MAX_STORED = 10_000;
/** These add the work of every object. They pause behind a backlog, at most this long, or new work would wait for all of it. */
const CATCHING_UP: readonly Queue[] = ['resync', 'standby'];
const MAX_YIELD_MS = 20_000;

export interface Row {
  id: number;
  loop: Queue;
  item: string;
  /** The time before which the handler must not run. */
  at?: number;
  /** See `urgentWork`. */
  isUrgent?: boolean;
}

/** An item of work. Its newest row stays in the outbox until a run that started after it has finished the item. */
export interface Entry extends Row, Retry {
  /** End of the cooldown, which no new row shortens. */
  notBefore: number;
  lastRun: number | undefined;
  /** Retries since the last success. Runs that a write caused before `retry.due` do not count. */
  tries: number;
  retry: Retry | undefined;
  /** Runs in a row that wrote nothing and asked to run again at once. */
  spins: number;
  /** Whether its last run ended with `later`. */
  waits: boolean;
  task: Task | undefined;
  /** Whether another row arrived during the task. */
  dirty: boolean;
  /** Whether work for other items arrived during the task. */
  notified: boolean;
}

/** A delay belongs to a row, so it cannot hold back work that was added after it was stored. */
export type StoredDelay = [id: number, due: number, wakeAt?: number, tries?: number, waits?: boolean];

const keyOf = ({ loop, at = 0, item }: Omit<Row, 'id'>): string => `${loop} ${at} ${item}`;
const subjectOf = ({ loop, item }: Row): string => `${loop} ${item}`;

/** Decides when each item of the outbox runs. Two entries for one object never run at the same time. */
export class WorkQueue {
  readonly #entries = new Map<string, Entry>();
  /** By subject, the entry whose task is in progress or paused. */
  readonly #owners = new Map<string, Entry>();
  readonly #stepping = new Set<Entry>();
  /** Rows that are yet to be removed from the outbox. */
  readonly #finished = new Set<number>();
  /** Of rows that have not been read since the start. */
  readonly #stored: Map<number, StoredDelay>;
  #batch = BATCH;
  /** How many rows of the current length may be read at once. */
  #fitting = BATCH;
  /** The newest row that has been read. */
  #newest = 0;
  /** The last row of the head of the outbox, if more may follow. */
  #headEnd = Infinity;

  constructor(stored: readonly StoredDelay[] = []) {
    this.#stored = new Map(stored.map((delay) => [delay[0], delay]));
  }

  /** How many rows to read. Waiting rows come first, so the batch grows with them to keep the total linear. */
  get window(): number {
    const waiting = [...this.#entries.values()].filter(({ lastRun }) => lastRun !== undefined).length;
    const known = waiting + this.#stored.size;
    return (
      this.#finished.size +
      Math.max(this.#entries.size - this.#behindHead().length, known + Math.max(this.#batch, known >> 2))
    );
  }

  /** When the loops must wake up. Infinity if never. */
  get nextWake(): number {
    return this.#idle().reduce((first, { wakeAt }) => Math.min(first, wakeAt), Infinity);
  }

  get finished(): number[] {
    return [...this.#finished];
  }

  delays(now: number): StoredDelay[] {
    const waiting = [...this.#entries.values()].filter(({ due, tries }) => due > now || tries > 0);
    const current = waiting.map(({ id, due, wakeAt, tries, waits }): StoredDelay => {
      return tries > 0 ? [id, due, wakeAt, tries, waits] : [id, due];
    });
    return [...current, ...this.#stored.values()].slice(0, MAX_STORED);
  }

  #behindHead(): Entry[] {
    return [...this.#entries.values()].filter(({ id }) => id > this.#headEnd);
  }

  /**
   * The rows behind the head that belong to controllers without a backlog, so that one controller's backlog holds up no
   * other. Each row is read once here; one that is passed over waits until the head reaches it.
   */
  async lookAhead(
    headEnd: number,
    now: number,
    read: (limit: number, after: number) => Promise<Row[]>,
  ): Promise<Row[]> {
    this.#headEnd = headEnd;
    if (headEnd === Infinity) return [];
    const after = Math.max(headEnd, this.#newest);
    const later = (await read(Math.min(LOOKAHEAD, this.#fitting), after)).filter(({ id }) => id > after);
    this.#newest = later.at(-1)?.id ?? after;
    const due = Map.groupBy(this.due(now), ({ loop }) => loop);
    const admitted = [...Map.groupBy(later, ({ loop }) => loop)].flatMap(([loop, rows]) => {
      const items = new Set(due.get(loop)?.map(keyOf));
      return rows.filter((row) => items.add(keyOf(row)).size <= BACKLOG);
    });
    return [...this.#behindHead(), ...admitted];
  }

  /** Takes in the head of the outbox, and the result of {@link lookAhead}. */
  update(rows: readonly Row[], now: number): void {
    const present = new Set(rows.map(({ id }) => id));
    for (const entry of this.#entries.values()) if (!present.has(entry.id)) this.#remove(entry);
    let [repeats, hasNews, isResync] = [0, false, false];
    for (const row of rows) {
      const entry = this.#entries.get(keyOf(row));
      if (this.#finished.has(row.id) || entry?.id === row.id) continue;
      hasNews ||= !this.#stored.has(row.id);
      isResync ||= row.loop === 'resync' && !this.#stored.has(row.id);
      if (entry === undefined) this.#add(row, now);
      else {
        repeats++;
        // An unconfirmed read may show a row again that has been removed, so the newer one stays.
        this.#finished.add(Math.min(entry.id, row.id));
        entry.id = Math.max(entry.id, row.id);
        entry.isUrgent ||= row.isUrgent;
        runAgain(entry, now);
      }
    }
    this.#stored.clear();
    // The settings may have changed.
    if (isResync) this.wake(now);
    if (hasNews) this.#notify(now);
    const longest = rows.reduce((most, { item }) => Math.max(most, item.length), 1);
    this.#fitting = Math.max(BATCH, Math.min(MAX_BATCH, Math.floor(MAX_BATCH_BYTES / longest)));
    this.#batch = repeats > BATCH / 4 ? this.#fitting : BATCH;
  }

  #add(row: Row, now: number): void {
    const [, due = now, wakeAt = due, tries = 0, waits = false] = this.#stored.get(row.id) ?? [];
    const lastRun = this.#stored.has(row.id) ? 0 : undefined;
    const retry = tries > 0 ? { due, wakeAt } : undefined;
    const state = { due, wakeAt, tries, waits, retry, lastRun, notBefore: 0, task: undefined, dirty: false };
    const isUrgent = row.isUrgent && !this.#stored.has(row.id);
    this.#entries.set(keyOf(row), { ...row, ...state, isUrgent, notified: false, spins: 0 });
  }

  /** These rows have been removed from the outbox. */
  acknowledged(ids: readonly number[]): void {
    for (const id of ids) this.#finished.delete(id);
  }

  /** Removes an item without running it. */
  discard(entry: Entry): void {
    this.#remove(entry);
    this.#finished.add(entry.id);
  }

  #remove(entry: Entry): void {
    this.#entries.delete(keyOf(entry));
    if (!this.#stepping.has(entry) && this.#owners.get(subjectOf(entry)) === entry)
      this.#owners.delete(subjectOf(entry));
  }

  /** Includes entries that are running. Longest wait first. */
  due(now: number): Entry[] {
    return [...this.#entries.values()].filter(({ due }) => due <= now).sort((a, b) => a.due - b.due);
  }

  /** The due entries that may take a step. */
  ready(now: number): Entry[] {
    const ready = this.due(now).filter((entry) => !this.isRunning(entry));
    const yields = ({ loop, task, due }: Entry): boolean =>
      task !== undefined && CATCHING_UP.includes(loop) && now - due < MAX_YIELD_MS;
    return ready.length > BACKLOG ? ready.filter((entry) => !yields(entry)) : ready;
  }

  /** Whether it has a step in progress, or another entry for its object has a task. */
  isRunning(entry: Entry): boolean {
    return this.#stepping.has(entry) || (this.#owners.get(subjectOf(entry)) ?? entry) !== entry;
  }

  #idle(): Entry[] {
    return [...this.#entries.values()].filter((entry) => !this.isRunning(entry));
  }

  /** The cluster is in use, and something changed that items may be waiting for. */
  #notify(now: number): void {
    for (const entry of this.#entries.values()) {
      if (entry.task !== undefined) entry.notified = true;
      else if (entry.waits) hasten(entry, Math.max(now, entry.lastRun! + RETRY_AGE_MS));
      entry.wakeAt = entry.due;
    }
  }

  /** Postpones an entry. It counts as waiting, so that the rows behind it are read. */
  hold(entry: Entry, until: number, now: number): void {
    entry.lastRun ??= now;
    entry.waits = false;
    entry.due = Math.max(entry.due, until);
    entry.wakeAt = Math.max(entry.wakeAt, until);
  }

  /** Makes every entry due. */
  wake(now: number): void {
    this.#stored.clear();
    for (const entry of this.#entries.values()) hasten(entry, now);
  }

  start(entry: Entry, now: number): void {
    entry.lastRun ??= now;
    this.#stepping.add(entry);
    this.#owners.set(subjectOf(entry), entry);
  }

  /** Records the end of a step of the entry's task. */
  settle(entry: Entry, result: Result | 'paused', now: number): void {
    const isCurrent = this.#entries.get(keyOf(entry)) === entry;
    this.#stepping.delete(entry);
    if (result !== 'paused' || !isCurrent) this.#owners.delete(subjectOf(entry));
    if (!isCurrent) return;
    entry.lastRun = entry.due = entry.wakeAt = now;
    if (result === 'paused') return;
    for (const item of result.unblocks) this.#unblock(keyOf({ loop: entry.loop, item }), now);
    const isDone = result.again === Infinity && !result.failed && !result.waits;
    if (isDone && !entry.dirty) this.discard(entry);
    else reschedule(entry, result, isDone, now);
  }

  #unblock(key: string, now: number): void {
    const waiting = this.#entries.get(key);
    if (waiting === undefined) return;
    waiting.notBefore = now;
    runAgain(waiting, now);
  }
}

function reschedule(entry: Entry, result: Result, isDone: boolean, now: number): void {
  const { waits } = result;
  const failed = result.failed || entry.spins > 0;
  const again = entry.spins > MAX_SPINS ? Infinity : result.again;
  // A finished deletion leaves nothing to walk again; a recount does.
  const repeats = !isDone || entry.loop === 'resourcequota';
  entry.notBefore = now + (repeats ? Math.min(entry.task!.pauses * COOLDOWN_PER_PAGE_MS, MAX_COOLDOWN_MS) : 0);
  if (!failed && !waits) [entry.tries, entry.retry] = [0, undefined];
  else if (entry.retry === undefined || entry.retry.due <= now)
    entry.retry = retryOf(entry.loop, ++entry.tries, !failed, now);
  const next = now + Math.min(again, entry.dirty ? 0 : Infinity, entry.notified && waits ? RETRY_AGE_MS : Infinity);
  entry.due = Math.max(entry.notBefore, Math.min(next, entry.retry?.due ?? Infinity));
  entry.wakeAt = Math.max(entry.notBefore, Math.min(next, entry.retry?.wakeAt ?? Infinity));
  entry.waits = waits;
  entry.task = undefined;
  entry.dirty = entry.notified = false;
}

function runAgain(entry: Entry, now: number): void {
  entry.dirty = entry.task !== undefined;
  hasten(entry, now);
}

function hasten(entry: Entry, at: number): void {
  entry.due = Math.min(entry.due, Math.max(at, entry.notBefore));
  entry.wakeAt = entry.due;
}
