/**
 * Repairs corrupt rows from peers. Any peer's version will do, because all apply the same entries. A log entry is
 * accepted only if it matches the checksum stored here: a peer's may differ, and this replica acknowledged its own.
 */

import type { RowRequest } from '../../../src/protocol/wire/operation-codecs.ts';
import { sleep } from '../../../src/util/delay.ts';
import type { Version } from '../../keyspace/storage.ts';
import { decodeEntry, encodeEntry } from '../../raft/codec.ts';
import type { Entry } from '../../raft/types.ts';
import { damage, forgetDamage, type Place } from './damage.ts';
import { rebuildLive } from './live.ts';
import { deletePacks, linkedToRow } from './packs.ts';
import { entryChecksum, writeEntries } from './raft-log.ts';
import { firstRow, type Sql } from './sql.ts';
import { writeVersions } from './storage.ts';
import { decodeVersion } from './version-codec.ts';

/** The response to a `row` call for a log entry. Empty if there is none. */
export function encodeRow(entry: Entry | undefined): Uint8Array {
  return entry === undefined ? new Uint8Array(0) : encodeEntry(entry);
}

/** Asks one peer after another until `accept` takes a row. Never rejects. */
export type AskPeers = (request: RowRequest, accept: (row: Uint8Array) => boolean) => Promise<boolean>;

/** Tries to repair all recorded damage. Returns what no peer could supply now, or cannot be repaired row by row. */
export async function repair(
  sql: Sql,
  ask: AskPeers,
  transaction: (write: () => void) => void,
): Promise<{ place: Place; id: number }[]> {
  for (const { place, id } of damage(sql)) {
    const repaired = (write: () => void) => {
      transaction(() => {
        write();
        forgetDamage(sql, place, id);
      });
      return true;
    };
    if (place === 'live') await repairLive(sql, id, transaction);
    else if (place === 'packs') repaired(() => deletePacks(sql, id));
    else if (place === 'versions') {
      await ask({ place, id }, (row) => {
        const version = decodeVersion(row);
        return version?.revision === id && repaired(() => replaceVersion(sql, version));
      });
    } else if (place === 'log') {
      await ask({ place, id }, (row) => {
        const entry = row.length === 0 ? undefined : decodeEntry(row);
        return entry !== undefined && wasWritten(sql, id, entry) && repaired(() => replaceEntry(sql, entry));
      });
    }
  }
  return damage(sql);
}

/** Yields between steps, since other objects share the isolate. A restart before the last step starts over. */
async function repairLive(sql: Sql, id: number, transaction: (write: () => void) => void): Promise<void> {
  for (let after: number | undefined = 0; ; await sleep(0)) {
    transaction(() => {
      after = rebuildLive(sql, after!);
      if (after === undefined) forgetDamage(sql, 'live', id);
    });
    if (after === undefined) return;
  }
}

function replaceVersion(sql: Sql, version: Version): void {
  sql.exec('DELETE FROM versions WHERE revision = ?', version.revision);
  sql.exec('DELETE FROM version_parts WHERE revision = ?', version.revision);
  writeVersions(sql, [linkedToRow(sql, version)]);
}

/** Whether an entry has the checksum that was stored with the corrupt row. */
function wasWritten(sql: Sql, index: number, entry: Entry): boolean {
  const stored = firstRow(sql, 'SELECT checksum FROM log WHERE entry = ?', index)?.[0];
  return entry.index === index && stored === entryChecksum(entry);
}

function replaceEntry(sql: Sql, entry: Entry): void {
  sql.exec('DELETE FROM log WHERE entry = ?', entry.index);
  sql.exec('DELETE FROM log_parts WHERE entry = ?', entry.index);
  writeEntries(sql, [entry]);
}
