/**
 * Holds the objects between reading and uploading. SQLite's temporary database is a private file that is unlinked as it
 * is opened, so nothing remains of it however the process ends.
 */
import { Buffer } from 'node:buffer';
import { DatabaseSync } from 'node:sqlite';
import { type Entry, entryOf, lineOf } from '../../apiserver/management/snapshots/entries.ts';

const SCHEMA = `
  PRAGMA journal_mode = OFF;
  CREATE TABLE objects (key TEXT NOT NULL UNIQUE, uid TEXT NOT NULL, namespace TEXT, line BLOB NOT NULL);
  CREATE INDEX uids ON objects (uid);`;

export class Staging {
  readonly #database = new DatabaseSync('');
  readonly #statements = this.#database.createTagStore();

  constructor() {
    this.#database.exec(SCHEMA);
  }

  /** An object that is there already stays. */
  add(entry: Entry): void {
    const { uid = '', namespace = null } = entry.object.metadata;
    this.#statements.run`INSERT OR IGNORE INTO objects VALUES (${entry.key}, ${uid}, ${namespace}, ${lineOf(entry)})`;
  }

  /** Returns a function that removes all that is added from now on. */
  checkpoint(): () => void {
    const { last } = this.#statements.get`SELECT coalesce(max(rowid), 0) AS last FROM objects`!;
    return () => void this.#statements.run`DELETE FROM objects WHERE rowid > ${last!}`;
  }

  hasKey(key: string): boolean {
    return this.#statements.get`SELECT 1 FROM objects WHERE key = ${key}` !== undefined;
  }

  hasUid(uid: string): boolean {
    return this.#statements.get`SELECT 1 FROM objects WHERE uid = ${uid}` !== undefined;
  }

  /** Those that hold objects. */
  namespaces(): string[] {
    const rows = this.#statements.all`SELECT DISTINCT namespace FROM objects WHERE namespace IS NOT NULL`;
    return rows.map(({ namespace }) => String(namespace));
  }

  /** In the order of their keys. */
  *entries(prefix: string): Generator<Entry, void> {
    for (let from = prefix; ; ) {
      const row = this.#statements.get`SELECT key, line FROM objects WHERE key >= ${from} ORDER BY key LIMIT 1`;
      if (!String(row?.key).startsWith(prefix)) return;
      from = `${row!.key}\u0001`;
      yield entryOf(Buffer.from(row!.line as Uint8Array));
    }
  }
}
