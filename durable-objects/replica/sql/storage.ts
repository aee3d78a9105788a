import { PROPOSAL_WINDOW_MS, proposalId, stampOf } from '../../../src/protocol/storage/commands.ts';
import type { Revision } from '../../../src/protocol/storage/keyspace.ts';
import { checksum, plus, shareOf } from '../../keyspace/checksum.ts';
import type { Answered, StampRange } from '../../keyspace/outcomes.ts';
import {
  type Changes,
  EVERYTHING,
  type Expiry,
  FIRST_SCALARS,
  type Scalars,
  type Storage,
  type Version,
  type WorkRow,
} from '../../keyspace/storage.ts';
import { answerOf } from '../../keyspace/unwritten.ts';
import { verify } from './damage.ts';
import { dueExpiries, writeExpiries } from './expiries.ts';
import { buildIndex, writeLive } from './live.ts';
import { outcomesBytes, proposalBytes, readOutcomes, readProposal } from './outcomes.ts';
import { deletePacks, planPacks, writePacks } from './packs.ts';
import { indexedTo, SqlReads } from './reads.ts';
import { rowChecksum } from './row-checksums.ts';
import { keepsSpares, planDeletion, SPARE_LIMIT, STEP_ROWS } from './spare-rows.ts';
import { blob, bulkInsert, firstPart, firstRow, furtherParts, reusingInsert, type Sql } from './sql.ts';
import { allSpareVersions, deleteDead, deleteParts, spareVersions, sweptRevision, unswept } from './sweep.ts';

const VERSION_COLUMNS = ['revision', 'key', 'previous', 'deleted', 'expires', 'proposal', 'record', 'checksum'];
const insertVersions = reusingInsert('versions', VERSION_COLUMNS);
const insertTerms = bulkInsert('INSERT OR IGNORE INTO terms (term, key)', 2);
const insertWork = bulkInsert('INSERT INTO work (id, loop, item)', 3);
const SCALARS = 'applied, revision, compacted, policy, time, next_work, log_floor, level';
const WRITE_SCALARS = `INSERT OR REPLACE INTO scalars (one, indexed_to, ${SCALARS}, digest, checksum, swept)
  VALUES (1, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`;

/**
 * The state machine's store. A proposal's outcome is copied to `answers` before the version that carries it is swept:
 * without the outcome, a retry would be applied twice. The schema is in `migrations/`.
 */
export class SqlStorage extends SqlReads implements Storage {
  readonly #sql: Sql;
  /** The compaction point for which only spare rows are left. */
  #sweptFor: Revision = 0;

  constructor(sql: Sql) {
    super(sql);
    this.#sql = sql;
  }

  scalars(): Scalars {
    const row = firstRow(this.#sql, `SELECT ${SCALARS}, digest, checksum FROM scalars`);
    if (row === undefined) return { ...FIRST_SCALARS };
    const [applied, revision, compacted, policy, time, nextWork, logFloor, level, digest, stored] = row as number[];
    const known = { applied, revision, compacted, policy, time, nextWork, logFloor, level } as Omit<Scalars, 'digest'>;
    const scalars = { ...known, digest: digest ?? this.#digest() };
    verify('scalars', 0, stored, scalarsChecksum(scalars));
    return scalars;
  }

  /** Computes the digest from all live records, for a database written before it was stored. */
  #digest(): number {
    let digest = 0;
    for (const version of this.scan(EVERYTHING)) digest = plus(digest, shareOf(version));
    return digest;
  }

  due(time: number, limit: number, after: Expiry = { at: 0, key: '' }): Expiry[] {
    return dueExpiries(this.#sql, time, limit, after);
  }

  work(limit: number, after = 0): WorkRow[] {
    const rows = this.#sql.exec('SELECT id, loop, item FROM work WHERE id > ? ORDER BY id LIMIT ?', after, limit).raw();
    return Array.from(rows, ([id, loop, item]) => ({ id, loop, item }) as WorkRow);
  }

  *answers(only?: StampRange): Iterable<Answered> {
    const stamp = only && proposalId(only.stamp, new Uint8Array(0)).slice(0, 4);
    const rows =
      stamp === undefined
        ? this.#sql.exec('SELECT data FROM answers ORDER BY batch')
        : this.#sql.exec('SELECT data FROM answers WHERE instr(data, ?) > 0 ORDER BY batch', stamp);
    for (const [data] of rows.raw()) yield* readOutcomes(blob(data));
    const { from = 0, to = Number.MAX_SAFE_INTEGER } = only ?? {};
    yield* this.#carried(Math.max(sweptRevision(this.#sql), from - 1), to);
  }

  /** The outcomes that the versions of `after < revision <= to` carry. */
  *#carried(after: Revision, to: Revision): Iterable<Answered> {
    const query = `SELECT revision, proposal FROM versions
      WHERE revision > ? AND revision <= ? AND proposal IS NOT NULL ORDER BY revision`;
    for (const [revision, proposal] of this.#sql.exec(query, after, to).raw()) {
      const { id, made } = readProposal(blob(proposal));
      if (made > 0) yield { id, answer: { type: 'done', first: revision as number, made } };
    }
  }

  write(changes: Changes, reuse = false): void {
    const swept = sweptRevision(this.#sql);
    const reusable = reuse ? changes.scalars.compacted : 0;
    const isPruned = changes.obsolete.length > 0;
    if (reuse || isPruned) deletePacks(this.#sql, changes.scalars.compacted);
    const { rows, packed, skipped } = planPacks(changes, reuse);
    const { spares, to } = isPruned
      ? allSpareVersions(this.#sql, swept, changes.obsolete)
      : spareVersions(this.#sql, swept, reusable, rows.length);
    const uncarried = skipped.filter(({ made }) => made > 0).map(answerOf);
    this.#writeOutcomes([...this.#carried(swept, to), ...changes.answers, ...uncarried], changes.scalars.time);
    writeLive(this.#sql, this, changes.live);
    if (isPruned) deleteParts(this.#sql, spares);
    writeVersions(this.#sql, rows, spares);
    writePacks(this.#sql, packed, changes.scalars.revision);
    this.#writeTerms(changes.terms);
    writeExpiries(this.#sql, changes, reuse);
    const work = changes.work.map(({ id, loop, item }) => [id, loop, item]);
    insertWork(this.#sql, work);
    for (const id of changes.done) this.#sql.exec('DELETE FROM work WHERE id = ?', id);
    this.#writeScalars(changes.scalars, to);
  }

  sweep(scalars: Scalars, dropSpares = false): boolean {
    const { compacted, time } = scalars;
    if (this.#sweptFor === compacted && !dropSpares) return false;
    deletePacks(this.#sql, compacted);
    const swept = sweptRevision(this.#sql);
    const rows = unswept(this.#sql, swept, compacted, STEP_ROWS);
    const sizes = rows.map(({ bytes }) => bytes);
    const { count, more } = planDeletion(sizes, keepsSpares(scalars) && !dropSpares ? SPARE_LIMIT : undefined);
    const to = rows[count - 1]?.revision;
    if (to !== undefined) {
      this.#writeOutcomes([...this.#carried(swept, to)], time);
      deleteDead(this.#sql, swept, to);
    }
    if (more) return true;
    this.#sql.exec('DELETE FROM answers WHERE newest < ?', time - PROPOSAL_WINDOW_MS);
    this.#sweptFor = compacted;
    return false;
  }

  buildIndex(): void {
    buildIndex(this.#sql, this);
  }

  #writeTerms(terms: Changes['terms']): void {
    const rows: [string, string][] = [];
    for (const [term, keys] of terms) {
      for (const [key, present] of keys) {
        if (present) rows.push([term, key]);
        else this.#sql.exec('DELETE FROM terms WHERE term = ? AND key = ?', term, key);
      }
    }
    insertTerms(this.#sql, rows);
  }

  /**
   * Stores the outcomes that no version carries in one row, because a row per proposal would cost as much as its write.
   * Rows are deleted oldest first, once their newest stamp has left the proposal window.
   */
  #writeOutcomes(outcomes: readonly Answered[], time: number): void {
    const horizon = time - PROPOSAL_WINDOW_MS;
    const kept = outcomes.filter(({ id }) => stampOf(id) >= horizon);
    if (kept.length === 0) return;
    const newest = kept.reduce((latest, { id }) => Math.max(latest, stampOf(id)), 0);
    this.#sql.exec('INSERT INTO answers (newest, data) VALUES (?, ?)', newest, outcomesBytes(kept));
    const oldest = 'SELECT batch FROM answers ORDER BY batch LIMIT 4';
    this.#sql.exec(`DELETE FROM answers WHERE batch IN (${oldest}) AND newest < ?`, horizon);
  }

  #writeScalars(scalars: Scalars, swept: Revision): void {
    const { applied, revision, compacted, policy, time, nextWork, logFloor, level, digest } = scalars;
    this.#sql.exec(
      WRITE_SCALARS,
      indexedTo(this.#sql),
      ...[applied, revision, compacted, policy, time, nextWork, logFloor, level, digest],
      scalarsChecksum(scalars),
      swept,
    );
  }
}

/** Writes versions whose revisions have no rows yet. */
export function writeVersions(sql: Sql, versions: readonly Version[], spares: readonly Revision[] = []): void {
  const rows = versions.map((version) => {
    const { revision, key, previous, deleted, expires, proposal, made, record } = version;
    const id = proposal === '' ? null : proposalBytes(proposal, made);
    const sum = rowChecksum(version);
    return [revision, key, previous, deleted ? 1 : 0, expires, id, firstPart(record), sum];
  });
  insertVersions(sql, rows, spares);
  for (const { revision, record } of versions) {
    for (const [part, bytes] of furtherParts(record)) {
      sql.exec('INSERT INTO version_parts (revision, part, record) VALUES (?, ?, ?)', revision, part, bytes);
    }
  }
}

function scalarsChecksum(scalars: Scalars): number {
  const { applied, revision, compacted, policy, time, nextWork, logFloor, level, digest } = scalars;
  return checksum([applied, revision, compacted, policy, time, nextWork, logFloor, level, digest].join());
}
