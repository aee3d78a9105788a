import { ROW_PART_BYTES } from '../../../src/protocol/storage/sizes.ts';
import { concatBytes } from '../../../src/util/bytes.ts';

/** The part of a Durable Object's SQL API that the stores use, so that tests can supply any SQLite. */
export interface Sql {
  exec(query: string, ...bindings: SqlValue[]): { raw(): Iterable<unknown[]> };
}

/** Production's limit is 2 MB for a whole row; the other columns of the split tables are small. */
export const PART_BYTES: number = ROW_PART_BYTES;

type SqlValue = string | number | Uint8Array | null;

/** Bound parameters that one statement may have. */
const MAX_PARAMETERS = 100;
/** Rows of one statement, largest first: few distinct texts, so that all stay compiled. */
const CHUNKS = [32, 14, 6, 3, 1];

/**
 * An INSERT of any number of rows with `columns` values each, many per statement because a call costs more than a row.
 * `head` is everything before `VALUES`. The texts are built once, so that they hit the runtime's statement cache.
 */
export function bulkInsert(head: string, columns: number): (sql: Sql, rows: readonly SqlValue[][]) => void {
  const row = `(${Array(columns).fill('?').join(',')})`;
  const texts = CHUNKS.filter((chunk) => chunk * columns <= MAX_PARAMETERS).map((chunk) => {
    return { chunk, text: `${head} VALUES ${Array(chunk).fill(row).join(',')}` };
  });
  return (sql, rows) => {
    let at = 0;
    for (const { chunk, text } of texts) {
      // `flat` is many times slower than `concat`.
      for (; rows.length - at >= chunk; at += chunk)
        sql.exec(text, ...([] as SqlValue[]).concat(...rows.slice(at, at + chunk)));
    }
  };
}

/** Writes new rows over the spare ones, which are named by their first column, and inserts the rest. No spare remains. */
export function reusingInsert(
  table: string,
  columns: readonly string[],
): (sql: Sql, rows: readonly SqlValue[][], spares: readonly number[]) => void {
  // The caller's transaction undoes a failure, so SQLite need not journal each statement's pages again.
  const insert = bulkInsert(`INSERT OR FAIL INTO ${table} (${columns.join(', ')})`, columns.length);
  const update = `UPDATE ${table} SET ${columns.map((name) => `${name} = ?`).join(', ')} WHERE ${columns[0]} = ?`;
  const remove = `DELETE FROM ${table} WHERE ${columns[0]} = ?`;
  return (sql, rows, spares) => {
    for (const [at, spare] of spares.entries()) {
      if (at < rows.length) sql.exec(update, ...rows[at]!, spare);
      else sql.exec(remove, spare);
    }
    insert(sql, rows.slice(spares.length));
  };
}

/**
 * Deletes rows by their primary key, which is the first `keyLength` columns. Each is overwritten with one of `added` where
 * possible. Returns the added rows that are still to be inserted.
 */
export function exchangingRows(
  table: string,
  columns: readonly string[],
  keyLength: number,
): (sql: Sql, removed: readonly SqlValue[][], added: readonly SqlValue[][]) => SqlValue[][] {
  const assignments = columns.map((name) => `${name} = ?`);
  const where = `WHERE ${assignments.slice(0, keyLength).join(' AND ')}`;
  const update = `UPDATE OR REPLACE ${table} SET ${assignments.join(', ')} ${where}`;
  const remove = `DELETE FROM ${table} ${where}`;
  return (sql, removed, added) => {
    let used = 0;
    for (const key of removed) {
      if (used === added.length) sql.exec(remove, ...key);
      else {
        sql.exec(update, ...added[used]!, ...key);
        if (firstRow(sql, 'SELECT changes()')?.[0] === 1) used++;
      }
    }
    return added.slice(used);
  };
}

export function firstRow(sql: Sql, query: string, ...bindings: (string | number)[]): unknown[] | undefined {
  for (const row of sql.exec(query, ...bindings).raw()) return row;
  return undefined;
}

export function blob(value: unknown): Uint8Array {
  if (value instanceof Uint8Array) return value;
  return new Uint8Array(value as ArrayBuffer);
}

/** The part of a value that is stored in its main row. */
export function firstPart(bytes: Uint8Array): Uint8Array {
  return bytes.length <= PART_BYTES ? bytes : bytes.subarray(0, PART_BYTES);
}

/** The further parts of a value, numbered from 1. */
export function* furtherParts(bytes: Uint8Array): Iterable<[number, Uint8Array]> {
  for (let part = 1; part * PART_BYTES < bytes.length; part++) {
    yield [part, bytes.subarray(part * PART_BYTES, (part + 1) * PART_BYTES)];
  }
}

/** Reassembles a split value. `query` selects the further parts in order. */
export function joinParts(sql: Sql, first: Uint8Array, query: string, id: number): Uint8Array {
  if (first.length < PART_BYTES) return first;
  const parts = [first];
  for (const [part] of sql.exec(query, id).raw()) parts.push(blob(part));
  return concatBytes(parts);
}

/**
 * Runs the migrations that this database has not seen, in order; the first has number 1. Call it in a transaction.
 * Comments are lines of their own, and no statement contains a semicolon.
 */
export function migrate(sql: Sql, migrations: readonly string[]): void {
  sql.exec('CREATE TABLE IF NOT EXISTS migrations (number INTEGER PRIMARY KEY)');
  const done = Number(firstRow(sql, 'SELECT max(number) FROM migrations')?.[0] ?? 0);
  for (let number = done + 1; number <= migrations.length; number++) {
    const code = migrations[number - 1]!.replace(/^--.*$/gm, '');
    for (const statement of code.split(';')) if (statement.trim() !== '') sql.exec(statement);
    sql.exec('INSERT INTO migrations (number) VALUES (?)', number);
  }
}
