import { readdirSync, readFileSync } from 'node:fs';
import { DatabaseSync, type StatementSync } from 'node:sqlite';
import { firstRow, migrate, type Sql } from '../../durable-objects/replica/sql/sql.ts';

const opened = new WeakMap<Sql, { database: DatabaseSync; statements: Map<string, StatementSync> }>();
let migrated: Sql | undefined;

/** A replica's database in memory, with its migrations applied. */
export function memorySql(): Sql {
  const sql = emptySql();
  migrateAll(sql);
  return sql;
}

/** An empty database gets a copy of the result, which is much faster. */
export function migrateAll(sql: Sql): void {
  if (migrated === undefined) {
    migrated = emptySql();
    migrate(migrated, migrations());
  }
  if (firstRow(sql, 'SELECT 1 FROM sqlite_schema') === undefined) copy(migrated, sql);
  else migrate(sql, migrations());
}

/** A database in memory, as an object has it that nobody ever called. */
export function emptySql(): Sql {
  const database = new DatabaseSync(':memory:');
  const statements = new Map<string, StatementSync>();
  const sql: Sql = {
    exec(query, ...bindings) {
      const statement = statements.get(query) ?? database.prepare(query, { returnArrays: true });
      statements.set(query, statement);
      const rows = statement.all(...bindings) as unknown;
      return { raw: () => rows as unknown[][] };
    },
  };
  opened.set(sql, { database, statements });
  return sql;
}

export function copyOf(original: Sql): Sql {
  const sql = emptySql();
  copy(original, sql);
  return sql;
}

function copy(from: Sql, to: Sql): void {
  const { database, statements } = opened.get(to)!;
  statements.clear();
  database.deserialize(opened.get(from)!.database.serialize());
}

/** Runs writes as a whole, as an object's storage does; one such transaction may be within another. */
export function transactionSync(sql: Sql, write: () => void): void {
  sql.exec('SAVEPOINT whole');
  try {
    write();
  } catch (error) {
    sql.exec('ROLLBACK TO whole');
    throw error;
  } finally {
    sql.exec('RELEASE whole');
  }
}

const FOLDER = `${import.meta.dirname}/../../migrations`;
let texts: string[] | undefined;

/** The texts of all migrations, in order. */
export function migrations(): string[] {
  texts ??= readdirSync(FOLDER)
    .sort()
    .map((file) => readFileSync(`${FOLDER}/${file}`, 'utf8'));
  return [...texts];
}
