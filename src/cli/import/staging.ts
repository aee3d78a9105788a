/**
 * Holds the objects between reading and uploading. SQLite's temporary database is a private file that is unlinked as it
 * is opened, so nothing remains of it however the process ends.
 */

import { Buffer } from 'node:buffer';
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { UsageError } from '../../local/usage.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { type Entry, encodeEntry, entryOf, lineOf } from '../../management/snapshots/entries.ts';

const SCHEMA = `
  PRAGMA journal_mode = OFF;
  CREATE TABLE objects (key TEXT NOT NULL UNIQUE, uid TEXT NOT NULL, namespace TEXT, line BLOB NOT NULL);
  CREATE INDEX uids ON objects (uid);`;

export class Staging {
  readonly #database: DatabaseSync;
  readonly #statements = new Map<string, StatementSync>();

  constructor() {
    // The bundle would hoist an import, and every command would need the module.
    const sqlite = process.getBuiltinModule('node:sqlite');
    if (sqlite === undefined) throw new UsageError('--from-kubeconfig needs Node.js 22.13 or newer.');
    this.#database = new sqlite.DatabaseSync('');
    this.#database.exec(SCHEMA);
  }

  #sql(text: string): StatementSync {
    if (!this.#statements.has(text)) this.#statements.set(text, this.#database.prepare(text));
    return this.#statements.get(text)!;
  }

  /** An object that is there already stays. */
  add(entry: Entry): void {
    const { uid = '', namespace = null } = entry.object.metadata;
    this.#sql('INSERT OR IGNORE INTO objects VALUES (?, ?, ?, ?)').run(entry.key, uid, namespace, lineOf(entry));
  }

  /** `change` returns the object itself to keep it, and undefined to remove it. */
  rewrite(resource: Resource, change: (object: KubeObject) => KubeObject | undefined): void {
    for (const { key, object } of this.entries(`${resource.storage!.prefix}/`)) {
      const next = change(object);
      if (next === object) continue;
      this.#sql('DELETE FROM objects WHERE key = ?').run(key);
      if (next !== undefined) this.add(encodeEntry(resource, next));
    }
  }

  /** Those of a built-in resource. */
  *objects(resource: Resource): Generator<KubeObject, void> {
    for (const { object } of this.entries(`${resource.storage!.prefix}/`)) yield object;
  }

  /** Returns a function that removes all that is added from now on. */
  checkpoint(): () => void {
    const { last } = this.#sql('SELECT coalesce(max(rowid), 0) AS last FROM objects').get()!;
    return () => void this.#sql('DELETE FROM objects WHERE rowid > ?').run(last!);
  }

  hasKey(key: string): boolean {
    return this.#sql('SELECT 1 FROM objects WHERE key = ?').get(key) !== undefined;
  }

  hasUid(uid: string): boolean {
    return this.#sql('SELECT 1 FROM objects WHERE uid = ?').get(uid) !== undefined;
  }

  /** Those that hold objects. */
  namespaces(): string[] {
    const rows = this.#sql('SELECT DISTINCT namespace FROM objects WHERE namespace IS NOT NULL').all();
    return rows.map(({ namespace }) => String(namespace));
  }

  /** In the order of their keys. */
  *entries(prefix: string): Generator<Entry, void> {
    for (let from = prefix; ;) {
      const row = this.#sql('SELECT key, line FROM objects WHERE key >= ? ORDER BY key LIMIT 1').get(from);
      if (!String(row?.key).startsWith(prefix)) return;
      from = `${row!.key}\u0001`;
      yield entryOf(Buffer.from(row!.line as Uint8Array));
    }
  }
}
