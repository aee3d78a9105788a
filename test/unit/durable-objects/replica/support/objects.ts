/** Real Replica objects over SQLite in memory, for tests with fake timers. Calls take 5 ms; there are no sockets. */
import { vi } from 'vitest';
import type { Sql } from '../../../../../durable-objects/replica/sql/sql.ts';
import { Replica } from '../../../../../durable-objects/replica.ts';
import type { Bindings } from '../../../../../src/protocol/bindings.ts';
import { emptySql, transactionSync } from '../../../../support/sqlite.ts';

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Advances the clock until `work` settles. */
export async function run<T>(work: Promise<T>): Promise<T> {
  let settled = false;
  void Promise.allSettled([work]).then(() => {
    settled = true;
  });
  while (!settled) await vi.advanceTimersByTimeAsync(20);
  return work;
}

const never = (): Promise<never> => new Promise(() => undefined);
const CRASHED = { call: never, fetch: never };

export class StoredObject {
  readonly location: string | undefined;
  readonly #create: () => Replica;
  #sql = emptySql();
  readonly #values = new Map<string, unknown>();
  #puts = 0;
  #alarmAt = 0;
  #replica: Replica | undefined;
  /** A crashed instance still has timers, but reaches neither its disk nor its peers. */
  #life = { over: false };
  alarm: ReturnType<typeof setTimeout> | undefined;
  unreachable = false;
  /** Throws to fail a statement. */
  onQuery: ((query: string) => void) | undefined;

  constructor(name: string, location: string | undefined, env: Bindings) {
    this.location = location;
    // As on Cloudflare, an eviction leaves the isolate and its bindings.
    let lasting: { life: { over: boolean }; bindings: Bindings } | undefined;
    this.#create = () => {
      const life = lasting?.life.over === false ? lasting.life : { over: false };
      this.#life = life;
      const ctx = { id: { name }, storage: this.#storage(life), getWebSockets: () => [], waitUntil: () => undefined };
      const getByName = (...args: [string]) => (life.over ? CRASHED : env.REPLICA!.getByName(...args));
      if (lasting?.life !== life) lasting = { life, bindings: { ...env, REPLICA: { getByName } as never } };
      return new Replica(ctx as never, lasting.bindings);
    };
  }

  get replica(): Replica {
    this.#replica ??= this.#create();
    return this.#replica;
  }

  /** Without alarms, and the usage that is stored once a minute. */
  get rowsWritten(): number {
    return this.#puts + Number(this.column('SELECT total_changes()')[0]);
  }

  get isPurged(): boolean {
    return this.column('SELECT name FROM sqlite_master').join() === 'identity' && this.alarm === undefined;
  }

  /** The object ends, as in a crash. With `wipe`, its disk is empty afterwards. */
  crash({ wipe = false } = {}): void {
    this.#life.over = true;
    clearTimeout(this.alarm);
    this.alarm = undefined;
    this.#replica = undefined;
    if (!wipe) return;
    this.#sql = emptySql();
    this.#values.clear();
  }

  /** Only for an object without timers. */
  evict(): void {
    this.#replica = undefined;
  }

  column(query: string): unknown[] {
    return [...this.#sql.exec(query).raw()].flat();
  }

  #storage(life: { over: boolean }): object {
    const scratch = emptySql();
    const disk = (): Sql => (life.over ? scratch : this.#sql);
    const size = () => Number(this.column('PRAGMA page_count')[0]) * 4096;
    const deleteAlarm = async () => {
      clearTimeout(this.alarm);
      this.alarm = undefined;
    };
    return {
      sql: {
        exec: (...query: Parameters<Sql['exec']>) => {
          this.onQuery?.(query[0]);
          return disk().exec(...query);
        },
        get databaseSize() {
          return size();
        },
      },
      transactionSync: (write: () => unknown) => {
        const results: unknown[] = [];
        transactionSync(disk(), () => results.push(write()));
        return results[0];
      },
      kv: {
        get: (key: string) => this.#values.get(key),
        put: (key: string, value: unknown) => {
          if (key !== 'usage') this.#puts++;
          this.#values.set(key, value);
        },
      },
      sync: async () => undefined,
      deleteAlarm,
      getAlarm: async () => (this.alarm === undefined ? null : this.#alarmAt),
      setAlarm: async (at: number) => {
        if (life.over) return;
        this.#alarmAt = at;
        clearTimeout(this.alarm);
        this.alarm = setTimeout(() => deleteAlarm().then(() => this.replica.alarm()), at - Date.now());
      },
      deleteAll: async () => {
        this.#sql = emptySql();
      },
    };
  }
}

/** The replicas of one shard, by id. */
export class Objects extends Map<number, StoredObject> {
  /** Replaces the 5 ms of a call, and also runs for its response. `from` is the replica that the caller is, or is beside. */
  transit: ((from: number | undefined, to: number) => Promise<void>) | undefined;
  /** Whether a replica's call reaches another. */
  reaches = (_from: number, _to: number): boolean => true;
  readonly #bindings: Bindings;

  constructor(bindings: Bindings = {}) {
    super();
    this.#bindings = bindings;
    vi.stubGlobal('scheduler', { wait: sleep });
  }

  /** `before` runs ahead of each call through these bindings, once the object exists. */
  env(before?: (operation: string, body: Uint8Array, to: number) => unknown, from?: number): Bindings {
    const getByName = (name: string, options?: { locationHint: string }) => ({
      fetch: () => Promise.reject(new Error('no sockets here')),
      call: async (operation: string, body: Uint8Array, header: string) => {
        const id = Number(name.split('/')[2]);
        if (!this.has(id)) this.set(id, new StoredObject(name, options?.locationHint, this.#envOf(id)));
        const copy = body.slice();
        await before?.(operation, copy, id);
        await (this.transit?.(from, id) ?? sleep(5));
        this.#requireReachable(id);
        const response = (await this.get(id)!.replica.call(operation, copy, header)).slice();
        if (this.transit) await this.transit(from, id);
        return response;
      },
    });
    return { ...this.#bindings, REPLICA: { getByName } as never };
  }

  #envOf(id: number): Bindings {
    return this.env((_operation, _body, to) => {
      this.#requireReachable(id);
      if (!this.reaches(id, to)) throw new Error('unreachable');
    }, id);
  }

  #requireReachable(id: number): void {
    if (this.get(id)!.unreachable) throw new Error('unreachable');
  }
}
