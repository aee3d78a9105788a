import { readdirSync, readFileSync } from 'node:fs';
import { DatabaseSync, type StatementSync } from 'node:sqlite';
import { migrate, type Sql } from '../../durable-objects/replica/sql.ts';

const databases = new WeakMap<Sql, DatabaseSync>();
let migrated: Sql | undefined;

/** A replica's database in memory, with its migrations applied. */
export function memorySql(): Sql {
  if (migrated === undefined) {
    migrated = emptySql();
    migrate(migrated, migrations());
  }
  return copyOf(migrated);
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
  databases.set(sql, database);
  return sql;
}

export function copyOf(original: Sql): Sql {
  const sql = emptySql();
  databases.get(sql)!.deserialize(databases.get(original)!.serialize());
  return sql;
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
