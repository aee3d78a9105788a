import { termsOf } from '../../../../src/protocol/storage/records.ts';
import { concatBytes } from '../../../../src/util/bytes.ts';
import type { Answered } from '../../../keyspace/outcomes.ts';
import { type Changes, FIRST_SCALARS, type Storage, type Version, type WorkRow } from '../../../keyspace/storage.ts';
import type { Staging } from '../../sql/staging.ts';
import { type Position, START, type StateChunk, type StateHead, type StateRequest, type VersionRow } from './chunks.ts';

/** The most outcomes in one row of the store. */
const OUTCOMES_PER_ROW = 10_000;

type Draft = Omit<Changes, 'terms'> & {
  versions: Version[];
  live: Map<string, Version>;
  terms: Map<string, Map<string, boolean>>;
};

/**
 * Receives a state into staging, and derives live keys, terms and expiries from its versions. It resumes only if the
 * sender's history continues the staged one, because a gap could hide a deletion.
 */
export class StateSink {
  readonly #staging: Staging;
  readonly #transaction: (write: () => void) => void;
  #staged: Storage;
  /** The stream of the position. It is staged in the field `applied`, so that it survives a restart. */
  #stream: number;
  #position: Position;
  /** The highest compaction point of the senders so far. The staged history below it has gaps. */
  #compacted: number;
  /** The slices of a partly received record. */
  #slices: Uint8Array[] = [];
  #work: WorkRow[] = [];
  #outcomes: Answered[] = [];

  constructor(staging: Staging, transaction: (write: () => void) => void) {
    this.#staging = staging;
    this.#transaction = transaction;
    this.#staged = staging.open();
    const { applied, revision, compacted } = this.#staged.scalars();
    this.#compacted = compacted;
    this.#stream = applied;
    this.#position = { ...START, revision };
  }

  get request(): StateRequest {
    return { stream: this.#stream, from: this.#position };
  }

  /** Stages the requested chunk. After the last one, returns the head for {@link install}. */
  take(chunk: StateChunk): StateHead | undefined {
    const { stream, head, from, next, last } = chunk;
    if (stream !== this.#stream) {
      const staged = this.#position.revision;
      const { revision, compacted } = head.scalars;
      // The staged versions are useless if the sender is behind them, or has compacted what follows them.
      if (staged > 0 && (revision < staged || compacted < this.#compacted || compacted > staged)) {
        this.discard();
        return undefined;
      }
      this.#compacted = compacted;
      this.#restart(stream);
    }
    const { revision, offset, rest } = this.#position;
    if (from.revision !== revision || from.offset !== offset || from.rest !== rest) throw new RangeError('wrong chunk');
    this.#transaction(() => this.#write(chunk));
    this.#position = next;
    return last ? head : undefined;
  }

  /** Completes the staged state and replaces the live one. Call it in a transaction. */
  install(head: StateHead): Storage {
    this.#staged.write({ ...draft({ ...head.scalars }), work: this.#work });
    for (let at = 0; at < this.#outcomes.length; at += OUTCOMES_PER_ROW) {
      this.#staged.write({ ...draft({ ...head.scalars }), answers: this.#outcomes.slice(at, at + OUTCOMES_PER_ROW) });
    }
    return this.#staging.install();
  }

  discard(): void {
    this.#transaction(() => this.#staging.discard());
    this.#staged = this.#staging.open();
    this.#position = START;
    this.#restart(0);
  }

  /** Switches streams. The staged versions stay valid, but the outbox and the outcomes do not. */
  #restart(stream: number): void {
    this.#stream = stream;
    this.#position = { ...this.#position, rest: 0 };
    this.#work = [];
    this.#outcomes = [];
  }

  #write({ rows, next }: StateChunk): void {
    const progress = { applied: this.#stream, revision: next.revision, compacted: this.#compacted };
    const changes = draft({ ...FIRST_SCALARS, ...progress });
    for (const row of rows) {
      if (row.type === 'work') this.#work.push(row.row);
      else if (row.type === 'answer') this.#outcomes.push(row.answered);
      else this.#addSlice(changes, row);
    }
    this.#staged.write(changes);
  }

  #addSlice(changes: Draft, { version, offset, length }: VersionRow): void {
    if (offset === 0) this.#slices = [];
    this.#slices.push(version.record);
    if (offset + version.record.length < length) return;
    this.#add(changes, {
      ...version,
      record: this.#slices.length === 1 ? version.record : concatBytes(this.#slices),
    });
    this.#slices = [];
  }

  #add(changes: Draft, version: Version): void {
    const { key, previous, deleted, expires, record } = version;
    const replaced = previous === 0 ? undefined : this.#known(changes, previous);
    const expiries = changes.expiries as Changes['expiries'][number][];
    if (replaced !== undefined && !replaced.deleted) {
      for (const term of termsOf(replaced.record)) setTerm(changes, term, key, false);
      if (replaced.expires > 0) expiries.push({ at: replaced.expires, key, present: false });
    }
    if (!deleted) {
      for (const term of termsOf(record)) setTerm(changes, term, key, true);
      if (expires > 0) expiries.push({ at: expires, key, present: true });
    }
    changes.versions.push(version);
    changes.live.set(key, version);
  }

  #known(changes: Draft, revision: number): Version | undefined {
    return changes.versions.findLast((version) => version.revision === revision) ?? this.#staged.version(revision);
  }
}

function draft(scalars: Changes['scalars']): Draft {
  const empty = { live: new Map(), obsolete: [], terms: new Map(), expiries: [], work: [], done: [], answers: [] };
  return { scalars, versions: [], ...empty };
}

function setTerm(changes: Draft, term: string, key: string, present: boolean): void {
  const keys = changes.terms.get(term) ?? new Map<string, boolean>();
  keys.set(key, present);
  changes.terms.set(term, keys);
}
