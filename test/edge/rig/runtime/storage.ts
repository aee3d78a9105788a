/**
 * Row size, database size and row counts of a Durable Object's SQLite.
 * https://developers.cloudflare.com/durable-objects/platform/limits/
 */
import { LIMITS, SPENDING_CAP } from '../model.ts';
import { tickWhenSettled } from './clock.ts';
import { charge, isolate, totalSize } from './isolate.ts';

const GROWS = /^\s*(INSERT|REPLACE|UPDATE)\b/i;

export function limitStorage(storage: DurableObjectStorage, name: string): void {
  limitSql(storage.sql, name);
  limitKeyValues(storage, name);
  for (const api of [storage, storage.kv, storage.sql]) failIfDamaged(api, name);
  const setAlarm = storage.setAlarm.bind(storage);
  storage.setAlarm = (time, options) => {
    if (isolate.rules.atSpendingLimit) return Promise.reject(new Error(SPENDING_CAP));
    charge('rowsWritten', name);
    const fault = isolate.rules.alarms.find(({ to }) => new RegExp(to).test(name));
    if (fault === undefined) return setAlarm(time, options);
    return fault.lateMs === undefined ? storage.deleteAlarm() : setAlarm(Number(time) + fault.lateMs, options);
  };
  tickWhenSettled(storage, 'sync');
}

function failIfDamaged(api: object, name: string): void {
  const methods = api as Record<string, (...args: unknown[]) => unknown>;
  for (const method of ['get', 'list', 'put', 'exec'].filter((one) => one in api)) {
    const original = methods[method]!.bind(api);
    methods[method] = (...args) => {
      if (isolate.rules.atSpendingLimit) throw new Error(SPENDING_CAP);
      if (isolate.rules.damaged.includes(name)) throw new Error('database disk image is malformed: SQLITE_CORRUPT');
      return original(...args);
    };
  }
}

function limitSql(sql: SqlStorage, name: string): void {
  const exec = sql.exec.bind(sql);
  sql.exec = <T extends Record<string, SqlStorageValue>>(query: string, ...values: unknown[]) => {
    if (GROWS.test(query)) requireSpace(sql, largestRow(query, values));
    const cursor = exec<T>(query, ...values);
    // A cursor's counts are final only after the caller has iterated it.
    queueMicrotask(() => {
      charge('rowsRead', name, cursor.rowsRead);
      charge('rowsWritten', name, cursor.rowsWritten);
    });
    return cursor;
  };
}

/** `storage.kv` keeps one row per key. */
function limitKeyValues({ kv, sql }: DurableObjectStorage, name: string): void {
  const [get, list, put, remove] = [kv.get.bind(kv), kv.list.bind(kv), kv.put.bind(kv), kv.delete.bind(kv)];
  Object.assign(kv, {
    get(key: string) {
      charge('rowsRead', name);
      return get(key);
    },
    *list(options?: SyncKvListOptions) {
      for (const entry of list(options)) {
        charge('rowsRead', name);
        yield entry;
      }
    },
    put(key: string, value: unknown) {
      requireSpace(sql, totalSize([key, value]));
      charge('rowsWritten', name);
      put(key, value);
    },
    delete(key: string) {
      charge('rowsWritten', name);
      return remove(key);
    },
  });
}

function requireSpace(sql: SqlStorage, rowBytes: number): void {
  if (rowBytes > LIMITS.rowBytes) throw new Error('string or blob too big: SQLITE_TOOBIG');
  if (sql.databaseSize >= isolate.rules.databaseBytes) throw new Error('database or disk is full: SQLITE_FULL');
}

/** A statement may insert several rows: the first group after VALUES gives the number of parameters per row. */
function largestRow(query: string, values: unknown[]): number {
  const columns = /VALUES\s*\([^)]*\)/i.exec(query)?.[0].match(/\?/g)?.length ?? values.length;
  let largest = 0;
  for (let at = 0; at < values.length; at += columns)
    largest = Math.max(largest, totalSize(values.slice(at, at + columns)));
  return largest;
}
