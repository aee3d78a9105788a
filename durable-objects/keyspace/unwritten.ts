import type { Revision } from '../../src/protocol/storage/keyspace.ts';
import { RECORD_OVERHEAD } from './cache.ts';
import { type Answered, Outcomes } from './outcomes.ts';
import { at } from './recent.ts';
import type { Changes, Scalars, Storage, Version, WorkRow } from './storage.ts';
import { UnwrittenExpiries } from './unwritten-expiries.ts';

/** What was applied since the last flush. */
export class Unwritten {
  /** The revision of that flush. */
  readonly stored: Revision;
  /** Memory that its versions and outbox rows take. */
  bytes = 0;
  /** Number of log entries that it came from. */
  entries = 0;
  /** In revision order. Those that {@link prune} has dropped leave gaps. */
  versions: Version[] = [];
  readonly live: Map<string, Version> = new Map();
  /** By key, the stored live versions that were replaced at or below the compaction point. */
  readonly obsolete: Map<string, Revision> = new Map();
  readonly terms: Map<string, Map<string, boolean>> = new Map();
  readonly expiries: UnwrittenExpiries = new UnwrittenExpiries();
  answers: Answered[] = [];
  readonly #work = new Map<number, WorkRow>();
  /** Ids of the stored outbox rows that are done. */
  readonly #done = new Set<number>();

  constructor(stored: Revision) {
    this.stored = stored;
  }

  add(version: Version, replaced: Version | undefined): void {
    this.versions.push(version);
    this.bytes += version.record.length + RECORD_OVERHEAD;
    this.live.set(version.key, version);
    this.expiries.note(version.key, replaced?.expires ?? 0, version.expires);
  }

  version(revision: Revision): Version | undefined {
    return at(this.versions, revision);
  }

  /** Every answer in it, whether a version carries it or not. */
  *allAnswers(): Iterable<Answered> {
    yield* this.answers;
    for (const version of this.versions) if (version.made > 0) yield answerOf(version);
  }

  /** Notes whether the live record of a key carries an index term now. */
  setTerm(term: string, key: string, present: boolean): void {
    let keys = this.terms.get(term);
    if (keys === undefined) {
      keys = new Map();
      this.terms.set(term, keys);
    }
    keys.set(key, present);
  }

  get doneRows(): number {
    return this.#done.size;
  }

  addWork(row: WorkRow): void {
    this.#work.set(row.id, row);
    this.#done.delete(row.id);
    this.bytes += row.item.length + RECORD_OVERHEAD;
  }

  /** A row that is done before the flush is never written. */
  finishWork(id: number): void {
    const row = this.#work.get(id);
    if (row === undefined) this.#done.add(id);
    else this.bytes -= row.item.length + RECORD_OVERHEAD;
    this.#work.delete(id);
  }

  /** The oldest outbox rows, stored or not. */
  work(storage: Storage, limit: number, after = 0): WorkRow[] {
    const rows = storage.work(limit + this.#done.size, after).filter(({ id }) => !this.#done.has(id));
    for (const row of this.#work.values()) if (row.id > after && rows.push(row) >= limit) break;
    return rows.slice(0, limit);
  }

  /** Drops the versions that compaction has made unreadable, so that they are never written. Their answers stay. */
  prune({ compacted, time }: Readonly<Scalars>): void {
    const dead = new Set<Revision>();
    for (const { key, revision, previous, deleted } of this.versions) {
      if (revision > compacted) break;
      if (previous > this.stored) dead.add(previous);
      else if (previous > 0) this.obsolete.set(key, previous);
      if (deleted) dead.add(revision);
    }
    for (const version of this.versions) if (dead.has(version.revision)) this.#drop(version);
    this.versions = this.versions.filter(({ revision }) => !dead.has(revision));
    this.answers = this.answers.filter(({ id }) => !Outcomes.forgets(id, time));
  }

  changes(scalars: Scalars): Changes {
    const { versions, live, terms, answers } = this;
    const outbox = { work: [...this.#work.values()], done: [...this.#done] };
    const obsolete = [...this.obsolete.values()];
    return { scalars, versions, live, obsolete, terms, expiries: this.expiries.changes(), answers, ...outbox };
  }

  #drop(version: Version): void {
    const { key } = version;
    this.bytes -= version.record.length + RECORD_OVERHEAD;
    if (version.made > 0) this.answers.push(answerOf(version));
    // The tombstone of a stored key still has to hide it.
    if (this.live.get(key) === version && !this.obsolete.has(key)) this.live.delete(key);
  }
}

export function answerOf({ proposal: id, revision: first, made }: Version): Answered {
  return { id, answer: { type: 'done', first, made } };
}
