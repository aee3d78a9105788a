/**
 * Stores the history of lease renewals in a few rows. Of a key's consecutive renewals in one write-back, only the last gets
 * a row in `versions`, which names the version before them as its predecessor. All of them go into *packs*, which reads
 * prefer. Without the packs the store is still consistent, and only skips intermediate renewals: that is what an earlier
 * release reads after a rollback, and what is left of a corrupt pack.
 */

import { isBefore } from '../../../src/protocol/storage/key-order.ts';
import { LEASES_PREFIX, type Revision } from '../../../src/protocol/storage/keyspace.ts';
import { Reader, Writer } from '../../../src/protocol/wire/bytes.ts';
import { checksum } from '../../keyspace/checksum.ts';
import { at, between } from '../../keyspace/recent.ts';
import { type Changes, type Range, rangeOf, type Version } from '../../keyspace/storage.ts';
import { verify } from './damage.ts';
import { blob, firstRow, type Sql } from './sql.ts';
import { decodeVersion, encodeVersion } from './version-codec.ts';

/** Reading one version loads its whole pack. */
const PACK_BYTES = 64 << 10;
const MAX_RECORD_BYTES = 4 << 10;
/** A pack and the outcomes of its proposals cost about four rows themselves. */
const MIN_SAVED_ROWS = 8;
const LEASES = rangeOf(LEASES_PREFIX);
const NEXT = 'SELECT last, first FROM packs WHERE last > ? ORDER BY last LIMIT 1';

export const isRenewal = ({ key, previous, deleted, expires, record }: Version): boolean =>
  key.startsWith(LEASES_PREFIX) && previous > 0 && !deleted && expires === 0 && record.length <= MAX_RECORD_BYTES;

export interface PackPlan {
  /** For `versions`. */
  rows: readonly Version[];
  packed: readonly Version[];
  /** Those that are only in a pack. */
  skipped: readonly Version[];
}

/** Only a key's last versions are packed, so no later row of it is swept before the pack is gone. */
export function planPacks({ versions, scalars }: Changes, mayPack: boolean): PackPlan {
  const runs = new Map<string, Version[]>();
  for (const version of mayPack ? versions : []) {
    if (!isRenewal(version) || version.revision <= scalars.compacted) runs.delete(version.key);
    else if (!runs.get(version.key)?.push(version)) runs.set(version.key, [version]);
  }
  const long = [...runs.values()].filter((run) => run.length > 1);
  const skipped = long.flatMap((run) => run.slice(0, -1));
  if (skipped.length < MIN_SAVED_ROWS) return { rows: versions, packed: [], skipped: [] };
  const packed = new Set(long.flat());
  const rows = versions.flatMap((version) => {
    if (!packed.has(version)) return version;
    const run = runs.get(version.key)!;
    return version === run.at(-1) ? { ...version, previous: run[0]!.previous } : [];
  });
  return { rows, packed: versions.filter((version) => packed.has(version)), skipped };
}

export function writePacks(sql: Sql, versions: readonly Version[], through: Revision): void {
  for (let next = 0; next < versions.length;) {
    const [writer, first] = [new Writer(PACK_BYTES + 2 * MAX_RECORD_BYTES), versions[next]!.revision];
    while (next < versions.length && writer.length < PACK_BYTES) writer.bytes(encodeVersion(versions[next++]));
    const [data, last] = [writer.finish(), versions[next - 1]!.revision];
    const values = [last, first, through, packChecksum(last, first, through, data), data];
    sql.exec('INSERT INTO packs (last, first, through, checksum, data) VALUES (?, ?, ?, ?, ?)', ...values);
  }
}

/** Call it before any row up to `compacted` is swept. */
export function deletePacks(sql: Sql, compacted: Revision): void {
  sql.exec('DELETE FROM packs WHERE last <= ?1 AND through <= ?1', compacted);
}

/** For a peer's version, whose predecessor may have no row here. */
export function linkedToRow(sql: Sql, version: Version): Version {
  if (!isRenewal(version)) return version;
  const query = 'SELECT max(revision) FROM versions WHERE revision < ? AND key = ?';
  return { ...version, previous: Number(firstRow(sql, query, version.revision, version.key)?.[0] ?? version.previous) };
}

const packChecksum = (last: Revision, first: Revision, through: Revision, data: Uint8Array): number =>
  checksum(`${last} ${first} ${through}`, checksum(data));

export class PackReader {
  readonly #sql: Sql;
  #latest: Version[] | undefined;

  constructor(sql: Sql) {
    this.#sql = sql;
  }

  version(revision: Revision): Version | undefined {
    const version = at(this.#next(revision - 1, revision) ?? [], revision);
    return version && { ...version, record: version.record.slice() };
  }

  /** The rows of `after < revision <= through` with the packed versions, in revision order. */
  over<T extends { revision: Revision }>(
    rows: Iterable<T>,
    after: Revision,
    through: Revision,
    range: Range,
  ): Iterable<T | Version> {
    const hasLeases = isBefore(range.from, LEASES.end) && isBefore(LEASES.from, range.end);
    return hasLeases ? merged(rows, this.#history(after, through, range)) : rows;
  }

  *#history(after: Revision, through: Revision, range: Range): Generator<Version, undefined> {
    for (let pack = this.#next(after, through); pack !== undefined; pack = this.#next(pack.at(-1)!.revision, through))
      yield* between(pack, after, through, range);
  }

  #next(after: Revision, through: Revision): Version[] | undefined {
    const [last, first] = (firstRow(this.#sql, NEXT, after) ?? []) as Revision[];
    if (last === undefined || first === undefined || first > through) return undefined;
    const known = this.#latest;
    if (known?.[0]?.revision === first && known.at(-1)?.revision === last) return known;
    const [end, stored, data] = firstRow(this.#sql, 'SELECT through, checksum, data FROM packs WHERE last = ?', last)!;
    verify('packs', Math.max(last, Number(end)), stored, packChecksum(last, first, Number(end), blob(data)));
    const versions: Version[] = [];
    for (const reader = new Reader(blob(data)); !reader.done;) versions.push(decodeVersion(reader.bytes())!);
    this.#latest = versions;
    return versions;
  }
}

function* merged<T extends { revision: Revision }>(
  rows: Iterable<T>,
  packed: Iterator<Version, undefined>,
): Iterable<T | Version> {
  let next = packed.next().value;
  for (const row of rows) {
    for (; next !== undefined && next.revision < row.revision; next = packed.next().value) yield next;
    if (next?.revision !== row.revision) yield row;
  }
  for (; next !== undefined; next = packed.next().value) yield next;
}
