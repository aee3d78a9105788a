/** Real Replica objects over SQLite in memory, on the simulated clock. There are no sockets. */
import type { Sql } from '../../../durable-objects/replica/sql/sql.ts';
import type { Bindings } from '../../../src/protocol/bindings.ts';
import { copyOf, emptySql, transactionSync } from '../../support/sqlite.ts';
import { cancel, currentTask, HARNESS, now, sleep, Task } from './clock.ts';
import type { Modules } from './code.ts';

const TRANSIT_MS = 3;
export const NO_SOCKETS: Error = new Error('there are no sockets');

/** What survives the end of a Durable Object. */
interface Disk {
  /** The hint of its first call. */
  location: string | undefined;
  sql: Sql;
  values: Map<string, unknown>;
  alarmAt?: number | undefined;
}

/** By the object's name, `TENANT/SHARD/ID`. */
export type Disks = Map<string, Disk>;

export interface Call {
  object: string;
  operation: string;
}

export const copyDisks = (disks: Disks): Disks =>
  new Map(
    [...disks].map(([name, disk]) => [name, { ...disk, sql: copyOf(disk.sql), values: structuredClone(disk.values) }]),
  );

const column = ({ sql }: Disk, query: string): unknown[] => [...sql.exec(query).raw()].flat();

/** An object that was only asked has no table, and a purged one only its tombstone. */
export const holdsData = (disk: Disk): boolean =>
  column(disk, "SELECT name FROM sqlite_master WHERE name != 'identity'").length > 0;

export class Storage {
  readonly #disks: Disks;
  readonly #modules: Modules;
  readonly #env: Bindings;
  readonly #task = new Task('replicas');
  readonly #replicas = new Map<string, InstanceType<Modules['Replica']>>();
  readonly #alarms = new Map<string, ReturnType<Task['after']>>();

  constructor(disks: Disks, modules: Modules, env: Bindings) {
    this.#disks = disks;
    this.#modules = modules;
    this.#env = { ...env, REPLICA: this.namespace() };
    for (const [name, { alarmAt }] of disks) this.#setAlarm(name, alarmAt);
  }

  /** Ends all objects at once. */
  crash(): void {
    this.#task.kill();
  }

  /** `onCall` runs in the caller's task. If it stalls that task, the call is not sent until the task continues. */
  namespace(onCall?: (call: Call) => void, onResponse?: (call: Call) => void): Bindings['REPLICA'] {
    const getByName = (object: string, options?: { locationHint?: string }): object => ({
      fetch: () => Promise.reject(NO_SOCKETS),
      call: async (operation: string, body: Uint8Array, header: string): Promise<Uint8Array> => {
        const copy = body.slice();
        onCall?.({ object, operation });
        await sleep(TRANSIT_MS);
        if (!this.#disks.has(object))
          this.#disks.set(object, { location: options?.locationHint, sql: emptySql(), values: new Map() });
        const caller = currentTask();
        return new Promise((resolve) => {
          const response = this.#task.run(async () =>
            (await this.#replica(object).call(operation, copy, header)).slice(),
          );
          const respond = (): void => {
            HARNESS.run(() => onResponse?.({ object, operation }));
            caller.after(TRANSIT_MS, () => resolve(response));
          };
          response.then(respond, respond);
        });
      },
    });
    return { getByName } as never;
  }

  #replica(name: string): InstanceType<Modules['Replica']> {
    if (!this.#replicas.has(name)) {
      const ctx = { id: { name }, storage: this.#storageOf(name), getWebSockets: () => [], waitUntil: () => undefined };
      this.#replicas.set(name, new this.#modules.Replica(ctx as never, this.#env));
    }
    return this.#replicas.get(name)!;
  }

  #setAlarm(name: string, at: number | undefined): void {
    cancel(this.#alarms.get(name));
    this.#disks.get(name)!.alarmAt = at;
    if (at === undefined) return;
    const ring = (): void => {
      this.#setAlarm(name, undefined);
      void this.#replica(name).alarm();
    };
    this.#alarms.set(name, this.#task.after(at - now(), ring));
  }

  #storageOf(name: string): object {
    const disk = this.#disks.get(name)!;
    return {
      sql: {
        exec: (...query: Parameters<Sql['exec']>) => disk.sql.exec(...query),
        get databaseSize(): number {
          return Number(column(disk, 'PRAGMA page_count')[0]) * 4096;
        },
      },
      transactionSync(write: () => unknown): unknown {
        const results: unknown[] = [];
        transactionSync(disk.sql, () => results.push(write()));
        return results[0];
      },
      kv: {
        get: (key: string) => disk.values.get(key),
        put: (key: string, value: unknown) => disk.values.set(key, value),
      },
      sync: async () => undefined,
      getAlarm: async () => disk.alarmAt ?? null,
      setAlarm: async (at: number) => this.#setAlarm(name, at),
      deleteAlarm: async () => this.#setAlarm(name, undefined),
      deleteAll: async () => void Object.assign(disk, { sql: emptySql(), values: new Map() }),
    };
  }
}
