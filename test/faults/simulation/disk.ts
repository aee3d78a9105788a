import { rmSync } from 'node:fs';
import { DatabaseSync, type StatementSync } from 'node:sqlite';
import type { Actor, World } from './world.ts';

const WRITES = /^\s*(INSERT|UPDATE|DELETE|REPLACE|CREATE|ALTER|DROP)/i;
/** Statements whose runs are counted, to show that the seeds reach them. */
export const COUNTED_WRITES: Record<string, string> = {
  'UPDATE log SET': 'storage: log row reused',
  'UPDATE versions SET': 'storage: version row reused',
  'UPDATE OR REPLACE live': 'storage: live row reused',
  'DELETE FROM version_parts WHERE revision IN (SELECT value': 'storage: pruned history written back',
  'INSERT INTO packs': 'storage: renewals packed',
  'INSERT OR IGNORE INTO expiry_spans': 'storage: expiry times share a row',
  'DELETE FROM versions': 'storage: versions swept',
};
/** Open units after which a sync takes all of them in. */
const MANY_UNITS = 60;
/** Writes after which SQLite commits them: so many at most are done again after a crash. */
const MANY_WRITES = 30;

/** An error that the simulated disk gave. */
export class DiskError extends Error {}

/** The code that asks is dead: it crashed within this call, or before. */
export class Death extends Error {}

type Row = unknown[];
const READY = Promise.resolve();
const NO_ROWS = { raw: (): Row[] => [] };
type Value = string | number | Uint8Array | null;

/** What one synchronous stretch of code wrote: the runtime makes it durable as a whole or not at all. */
interface Unit {
  /** How many writes of the open transaction came before it. */
  from: number;
  /** What follows from its being durable, in order. */
  effects: (() => void)[];
}

interface Gate {
  unit: number;
  actor: Actor | undefined;
  run: () => void;
}

/** How the disk behaves at the moment. */
export interface DiskMood {
  /** Milliseconds that a sync takes. */
  syncMs(): number;
  /** Writes that still find room: a disk may fill in the midst of a transaction. */
  room: number;
}

/** A write that SQLite has not committed yet. */
interface Write {
  statement: StatementSync;
  bindings: readonly Value[];
}

/**
 * The storage of one Durable Object on real SQLite. What was written is lost in a crash until a sync has ended, newest
 * first and in whole units: SQLite rolls back, and what is kept of the open transaction is done again. That happens far
 * less often than a unit begins, and a savepoint for each would cost as much as its writes.
 */
export class Disk {
  readonly mood: DiskMood;
  /** When the alarm is due, by the durable state. */
  alarm: number | undefined;
  /** Whether nothing was ever written to it. */
  isEmpty = true;
  readonly #world: World;
  readonly #path: string;
  #database: DatabaseSync;
  readonly #statements = new Map<string, { statement: StatementSync; writes: boolean; counted?: string }>();
  /** Not yet durable, oldest first; those below `#durable` are but cannot be released by themselves. */
  #units: Unit[] = [];
  #durable = 0;
  /** All writes of the open transaction; there is one while there are any. */
  #writes: Write[] = [];
  readonly #commands = new Map<string, StatementSync>();
  #open = false;
  #syncing = false;
  /** How many units the sync under way takes in: those that were written up to the end of the event in which it began. */
  #covered = 0;
  #syncEvent = 0;
  #gates: Gate[] = [];
  /** Number of crashes: a sync that was under way in one does not end. */
  #life = 0;

  /** `path` may be `:memory:`. */
  constructor(world: World, mood: DiskMood, path = ':memory:') {
    this.#world = world;
    this.mood = mood;
    this.#path = path;
    this.#remove();
    this.#database = this.#connect();
  }

  get hasUnsynced(): boolean {
    return this.#durable < this.#units.length;
  }

  /** Bytes of the pages in use. */
  get size(): number {
    const query =
      'SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size';
    const [row] = this.exec(query, [], () => undefined).raw();
    return row![0] as number;
  }

  /** Runs a statement. `before` is called ahead of a write: a crash may come there. */
  exec(query: string, bindings: readonly Value[], before: () => void): { raw(): Iterable<Row> } {
    let known = this.#statements.get(query);
    if (known === undefined) {
      const statement = this.#database.prepare(query);
      statement.setReturnArrays(true);
      const counted = Object.entries(COUNTED_WRITES).find(([start]) => query.startsWith(start))?.[1];
      known = { statement, writes: WRITES.test(query), counted };
      // A compiled statement keeps its number of columns when the table is made anew.
      if (!query.startsWith('SELECT *')) this.#statements.set(query, known);
    }
    if (known.writes) {
      before();
      if (known.counted !== undefined) this.#world.count(known.counted);
      if (this.mood.room-- <= 0) throw new DiskError('database or disk is full: SQLITE_FULL');
      this.#openUnit();
      this.#write({ statement: known.statement, bindings });
      return NO_ROWS;
    }
    const rows = known.statement.all(...bindings) as unknown as Row[];
    return { raw: () => rows };
  }

  /** Drops every table. That needs no room, and is lost in a crash only together with the rest of its unit. */
  deleteAll(): void {
    const tables = "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite%'";
    this.#openUnit();
    for (const [name] of this.exec(tables, [], () => undefined).raw())
      this.#write({ statement: this.#database.prepare(`DROP TABLE ${name}`), bindings: [] });
  }

  /** Leaves the label index as writes of the first release do: out of date, and marked as such. */
  loseIndex(): void {
    const exec = (query: string) => [...this.exec(query, [], () => undefined).raw()];
    if (exec("SELECT 1 FROM sqlite_master WHERE name = 'postings'").length === 0) return;
    exec('UPDATE scalars SET indexed_to = NULL');
    exec('DELETE FROM postings');
    exec('UPDATE live SET size = NULL, record_checksum = NULL, meta_checksum = NULL, meta = NULL WHERE revision % 2');
  }

  /** Runs `write` as a whole: what it threw is undone. */
  transaction<T>(write: () => T): T {
    this.#openUnit();
    const before = this.#writes.length;
    try {
      return write();
    } catch (error) {
      // After a crash within `write` there is nothing left to undo.
      if (this.#open) this.#goBack(before);
      throw error;
    }
  }

  /** Something that is true once what was written so far is durable, and never if that is lost. */
  note(effect: () => void): void {
    const last = this.#units.at(-1);
    if (last === undefined || !this.hasUnsynced) effect();
    else last.effects.push(effect);
  }

  setAlarm(at: number | undefined): void {
    this.#openUnit();
    this.note(() => {
      this.alarm = at;
    });
  }

  /** Runs once everything written before is durable (the output gate); at once when it is. Nothing leaves the dead. */
  gate(actor: Actor | undefined, run: () => void): void {
    if (actor?.alive === false) return;
    if (!this.hasUnsynced) run();
    else this.#gates.push({ unit: this.#units.length, actor, run });
  }

  /** Loses what was not durable, but for a random part. Returns how many units were lost. */
  crash(): number {
    const torn = this.#open;
    const complete = this.#units.length - (torn ? 1 : 0);
    const kept =
      this.#durable + Math.floor(this.#world.random() * (Math.max(complete, this.#durable) - this.#durable + 1));
    const lost = this.#units.length - kept;
    if (lost > 0) this.#goBack(this.#units[kept]!.from);
    this.#commit();
    for (const { effects } of this.#units.slice(this.#durable, kept)) for (const effect of effects) effect();
    this.#units = [];
    this.#durable = 0;
    this.#open = false;
    this.#gates = [];
    this.#life++;
    this.#syncing = false;
    if (this.#path !== ':memory:') {
      this.#close();
      this.#database = this.#connect();
    }
    return lost;
  }

  /** Leaves nothing behind. */
  destroy(): void {
    this.#close();
    this.#remove();
  }

  #remove(): void {
    if (this.#path === ':memory:') return;
    for (const suffix of ['', '-wal', '-shm']) rmSync(this.#path + suffix, { force: true });
  }

  #close(): void {
    this.#statements.clear();
    this.#commands.clear();
    this.#database.close();
  }

  #write(write: Write): void {
    this.isEmpty = false;
    if (this.#writes.length === 0) this.#command('BEGIN');
    this.#writes.push(write);
    // Not `run`: what it tells of the write costs more than an empty list of rows.
    write.statement.all(...write.bindings);
  }

  /** Undoes all but the first `count` writes of the open transaction. */
  #goBack(count: number): void {
    if (count === this.#writes.length) return;
    const kept = this.#writes.slice(0, count);
    this.#command('ROLLBACK');
    this.#writes = [];
    for (const write of kept) this.#write(write);
  }

  #commit(): void {
    if (this.#writes.length > 0) this.#command('COMMIT');
    this.#writes = [];
  }

  /** Runs a statement without parameters and rows; SQLite compiles it once. */
  #command(text: string): void {
    let statement = this.#commands.get(text);
    if (statement === undefined) {
      statement = this.#database.prepare(text);
      this.#commands.set(text, statement);
    }
    statement.run();
  }

  #connect(): DatabaseSync {
    const database = new DatabaseSync(this.#path);
    database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF');
    return database;
  }

  /** Begins a unit with the first write of a synchronous stretch; the next promise job ends it. */
  #openUnit(): void {
    if (this.#open) return;
    const unit: Unit = { from: this.#writes.length, effects: [] };
    this.#units.push(unit);
    this.#open = true;
    // As `queueMicrotask`, which costs several times as much in Node.js.
    void READY.then(() => {
      if (this.#units.at(-1) === unit) this.#open = false;
    });
    this.#sync();
  }

  /** One sync at a time; what is written while it runs is for the next. */
  #sync(): void {
    const { events } = this.#world;
    if (!this.#syncing || this.#syncEvent === events) this.#covered = this.#units.length;
    if (this.#syncing) return;
    this.#syncing = true;
    this.#syncEvent = events;
    const life = this.#life;
    this.#world.after(this.mood.syncMs(), undefined, () => {
      if (life === this.#life) this.#synced(this.#covered);
    });
  }

  #synced(covered: number): void {
    this.#syncing = false;
    const upTo = this.#units.length > MANY_UNITS ? this.#units.length : Math.min(covered, this.#units.length);
    const fresh = this.#units.slice(this.#durable, upTo);
    this.#durable = Math.max(this.#durable, upTo);
    for (const { effects } of fresh) for (const effect of effects.splice(0)) effect();
    const open = this.#gates.filter(({ unit }) => unit <= this.#durable);
    this.#gates = this.#gates.filter(({ unit }) => unit > this.#durable);
    if (this.#durable === this.#units.length) {
      if (this.#writes.length > MANY_WRITES) this.#commit();
      this.#units = [];
      this.#durable = 0;
      for (const gate of this.#gates) gate.unit = 0;
    } else this.#sync();
    for (const { actor, run } of open) if (actor?.alive !== false) run();
  }
}
