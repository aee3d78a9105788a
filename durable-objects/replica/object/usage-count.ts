/** Counts what a replica is billed for. Storing the counts costs a row too, so it happens at most once a minute. */

import { LRUCache } from 'lru-cache';
import { logPlatformError } from '../../../src/protocol/platform-errors.ts';
import { emptyInterval, HISTORY_SECONDS, INTERVAL_SECONDS } from '../../../src/protocol/services/activity.ts';
import {
  type Billed,
  NOTHING_BILLED,
  type ObjectUsage,
  sumBilled,
} from '../../../src/protocol/services/object-usage.ts';
import { elapsedSince } from '../../../src/util/elapsed.ts';
import { firstRow, type Sql } from '../sql/sql.ts';

const KEY = 'usage';
const SAVE_MS = 60_000;
const MESSAGES_PER_REQUEST = 20;
/** What the controllers' objects take for a run of their own: an alarm, a note, the standby's alarm and some round trips. */
const CONTROLLER_RUN: Billed = [3, 0.5, 2, 0];
/** Reads of the outbox that are closer belong to one run. */
const RUN_GAP_MS = 3_000;

interface Unsaved extends Pick<ObjectUsage, 'since' | 'recent'> {
  savedAt: number;
  /** Since the last count. */
  requests: number;
  rowsLoaded: number;
  controllerRuns: number;
}

/** By the bindings and the object's name. An isolate usually outlives a hibernation; if not, a minute is lost. */
const unsaved = new WeakMap<object, LRUCache<string, Unsaved>>();

export class UsageCount {
  readonly #storage: { sql: Sql; kv: Pick<SyncKvStorage, 'get' | 'put'> };
  readonly #unsaved: Unsaved;
  /** As of the last count. */
  #changes: number;
  #awakeSince: number | undefined;
  #outboxReadAt = Number.NEGATIVE_INFINITY;

  constructor(storage: DurableObjectStorage, env: object, name = '') {
    const byName = unsaved.get(env) ?? new LRUCache<string, Unsaved>({ max: 1_024 });
    this.#storage = storage;
    this.#unsaved = byName.get(name) ?? {
      since: Date.now(),
      recent: [],
      savedAt: 0,
      requests: 0,
      rowsLoaded: 0,
      controllerRuns: 0,
    };
    unsaved.set(env, byName.set(name, this.#unsaved));
    this.#changes = this.#readChanges();
  }

  /** Counts the rows read through the result until the next microtask. Loading is much of an idle cluster's cost. */
  loading(sql: SqlStorage): Sql {
    let cursors: { rowsRead?: number }[] | undefined = [];
    queueMicrotask(() => {
      for (const { rowsRead = 0 } of cursors!) this.#unsaved.rowsLoaded += rowsRead;
      cursors = undefined;
    });
    return {
      exec(query, ...bindings) {
        const cursor = sql.exec(query, ...bindings);
        cursors?.push(cursor);
        return cursor;
      },
    };
  }

  request(): void {
    this.#unsaved.requests++;
  }

  messages(count = 1): void {
    this.#unsaved.requests += count / MESSAGES_PER_REQUEST;
  }

  /** The controllers count nothing themselves, so their runs are modelled here. */
  outboxRead(): void {
    if (elapsedSince(this.#outboxReadAt) >= RUN_GAP_MS) this.#unsaved.controllerRuns++;
    this.#outboxReadAt = Date.now();
  }

  /** Call it whenever the replica's timer is set. */
  awake(): void {
    this.#awakeSince ??= Date.now();
    if (elapsedSince(this.#awakeSince) >= INTERVAL_SECONDS * 1000) this.#save();
  }

  asleep(): void {
    if (this.#awakeSince !== undefined) this.#save();
    this.#awakeSince = undefined;
  }

  read(): ObjectUsage {
    this.#count();
    const {
      since = this.#unsaved.since,
      total = NOTHING_BILLED,
      recent = [],
    } = this.#storage.kv.get<ObjectUsage>(KEY) ?? {};
    const added = this.#unsaved.recent;
    return {
      since,
      total: sumBilled([total, ...added.map(([, billed]) => billed)]),
      recent: [...recent, ...added].filter(([time]) => Math.abs(Date.now() / 1000 - time) < HISTORY_SECONDS),
    };
  }

  #count(): void {
    const [now, changes, { recent }] = [Date.now(), this.#readChanges(), this.#unsaved];
    const own: Billed = [
      changes - this.#changes,
      Math.max(0, now - (this.#awakeSince ?? now)) / 1000,
      this.#unsaved.requests,
      this.#unsaved.rowsLoaded,
    ];
    const billed = sumBilled([own, CONTROLLER_RUN.map((count) => count * this.#unsaved.controllerRuns) as Billed]);
    this.#unsaved.controllerRuns = 0;
    if (billed.every((count) => count === 0)) return;
    const { time } = emptyInterval(now);
    recent.push([time, recent.at(-1)?.[0] === time ? sumBilled([recent.pop()![1], billed]) : billed]);
    // A replica that is only read never saves.
    if (recent.length > HISTORY_SECONDS / INTERVAL_SECONDS + 1)
      recent.unshift([0, sumBilled(recent.splice(0, 2).map(([, old]) => old))]);
    [this.#changes, this.#unsaved.requests, this.#unsaved.rowsLoaded] = [changes, 0, 0];
    this.#awakeSince &&= now;
  }

  #save(): void {
    try {
      this.#count();
      if (elapsedSince(this.#unsaved.savedAt) < SAVE_MS) return;
      this.#unsaved.savedAt = Date.now();
      this.#storage.kv.put(KEY, this.read());
      Object.assign(this.#unsaved, { since: Date.now(), recent: [] });
    } catch (error) {
      logPlatformError("storing a replica's usage", error);
    }
  }

  #readChanges(): number {
    return Number(firstRow(this.#storage.sql, 'SELECT total_changes()')?.[0] ?? 0);
  }
}
