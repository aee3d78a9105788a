import { bootstrappedGroup, type Group } from '../../../src/protocol/groups/group.ts';
import type { Identity, JoinRequest, JoinState, PurgeRequest, Tombstone } from '../../../src/protocol/groups/join.ts';
import { firstRow, type Sql } from './sql.ts';

/** The token of a purged disk. */
const PURGED = 'purged';

/**
 * A replica's identity row. The join step `prepare` creates it with a random token, and the replica takes part in its
 * group only after a `start` that names this token.
 *
 * An id must never return without its disk, which may have voted and acknowledged entries, but an empty disk cannot
 * tell whether it is new or was lost. So the first members start only once each has durably adopted one list of tokens.
 * A disk lost after that gets a token that is on no list, and the others reject a second list.
 */
export class IdentityStore {
  readonly #sql: Sql;

  constructor(sql: Sql) {
    this.#sql = sql;
  }

  /** Undefined for a disk that was never prepared. Writes nothing. */
  read(): Identity | undefined {
    const known = firstRow(this.#sql, "SELECT name FROM sqlite_master WHERE type = 'table' AND name = 'identity'");
    if (known === undefined) return undefined;
    const row = firstRow(this.#sql, 'SELECT * FROM identity') as string[] | undefined;
    if (row === undefined) return undefined;
    const [, tenant, shard, id, token, founders, state] = row as [
      unknown,
      string,
      string,
      unknown,
      string,
      string,
      string,
    ];
    const identity = { tenant, shard, id: Number(id), token: token ?? '', state: (state ?? 'started') as JoinState };
    if (identity.state === 'retired' && token === PURGED) return { ...identity, tombstone: this.#tombstone() };
    const first = typeof founders === 'string' ? (JSON.parse(founders) as Founders) : undefined;
    // The column exists once migration 6 has run.
    const stored = typeof row[7] === 'string' ? (JSON.parse(row[7]) as Group) : undefined;
    const group = first ? { ...bootstrappedGroup(first), ...stored } : stored;
    return { ...identity, ...(first && { founders: first }), ...(group && { group }) };
  }

  setGroup(group: Group): void {
    this.#sql.exec('UPDATE identity SET raft_group = ?', JSON.stringify(group));
  }

  /** For an emptied database, in the caller's transaction. The first release reads the row as that of a retired replica. */
  writeTombstone({ tenant, shard, id, ...tombstone }: PurgeRequest): void {
    this.#sql.exec(
      'CREATE TABLE IF NOT EXISTS identity (one INTEGER PRIMARY KEY, tenant, shard, id, token, founders, state, tombstone)',
    );
    const values = [tenant, shard, id, PURGED, JSON.stringify(tombstone)];
    this.#sql.exec("INSERT OR REPLACE INTO identity VALUES (1, ?, ?, ?, ?, NULL, 'retired', ?)", ...values);
  }

  #tombstone(): Tombstone {
    return JSON.parse(firstRow(this.#sql, 'SELECT tombstone FROM identity')![0] as string) as Tombstone;
  }

  /** Runs one step of a join in the caller's transaction. Returns the identity that is stored afterwards. */
  join(request: JoinRequest, migrate: () => void, newToken: () => string): Identity | undefined {
    const present = this.read();
    if (request.step === 'peek') return present;
    if (request.step === 'prepare') {
      if (present !== undefined) return present;
      migrate();
      const { tenant, shard, id } = request;
      this.#sql.exec(
        "INSERT INTO identity (one, tenant, shard, id, token, state) VALUES (1, ?, ?, ?, ?, 'prepared')",
        tenant,
        shard,
        id,
        newToken(),
      );
      if (request.rebuilt) this.setGroup({ rebuilt: true });
      return this.read();
    }
    if (present === undefined || present.token !== request.token) return present;
    if (request.step === 'adopt') this.#adopt(present, request.founders, request.supersede === true);
    else if (request.step === 'start') this.#start(present, request, migrate);
    else this.#sql.exec("UPDATE identity SET state = 'retired'");
    return this.read();
  }

  #adopt({ id, token, founders, state }: Identity, asked: Founders, supersede: boolean): void {
    if (state !== 'prepared' || asked[id] !== token) return;
    if (founders !== undefined && !(supersede && sharesMajority(founders, asked))) return;
    this.#sql.exec('UPDATE identity SET founders = ?', JSON.stringify(asked));
  }

  /** A first member starts with the list that it adopted. A later member starts without a list. */
  #start({ founders, state }: Identity, asked: JoinRequest & { step: 'start' }, migrate: () => void): void {
    if (state !== 'prepared' || !sameFounders(founders, asked.founders)) return;
    this.#sql.exec("UPDATE identity SET state = 'started'");
    if (asked.group === undefined) return;
    // An earlier release may have prepared it.
    migrate();
    this.setGroup(asked.group);
  }
}

type Founders = NonNullable<Identity['founders']>;

/** If two lists share a majority, a majority that has adopted one proves that no member has started with the other. */
function sharesMajority(a: Founders, b: Founders): boolean {
  const ids = Object.keys(a).map(Number);
  return ids.filter((id) => a[id] === b[id]).length * 2 > ids.length;
}

function sameFounders(a: Founders | undefined, b: Founders | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  const ids = Object.keys(a);
  return ids.length === Object.keys(b).length && ids.every((id) => a[Number(id)] === b[Number(id)]);
}
