/** Maps cluster names and uids to their storage: plain records in the shard of `system`, and an isolate's cache of them. */

import { LRUCache } from 'lru-cache';
import { readFrom } from '../../keyspace/shared/read-from.ts';
import type { KeyspaceView } from '../../keyspace/shared/view.ts';
import type { TenantUid } from '../../machinery/api/identity.ts';
import { putJson } from '../../protocol/storage/json-record.ts';
import {
  type Batch,
  type Condition,
  type GetResult,
  type Keyspace,
  type Operation,
  PLAIN_META,
  type Revision,
} from '../../protocol/storage/keyspace.ts';
import { ExpiringCache } from '../../util/cache.ts';
import { jsonBytes, parseJsonBytes } from '../../util/json-bytes.ts';
import { TokenBucket } from '../../util/token-bucket.ts';
import { PacedReads } from './paced-reads.ts';
import { ifAbsent } from './settings.ts';
import type { TenantRef } from './tenant.ts';

const nameKey = (name: string): string => `/gunwale/directory/names/${name}`;
const uidKey = (uid: TenantUid): string => `/gunwale/directory/uids/${uid}`;
/** Leads from the uid in a restored cluster's Ingress names to its present one. It outlasts both. */
const successorKey = (uid: string): string => `/gunwale/directory/successors/${uid}`;

/** About 1 MB. Entries do not expire, so that tenants are served while `system` is down. */
const MAX_ENTRIES = 2_000;
const UNKNOWN_MS = 2_000;
const OUTAGE_MS = 5_000;
const CONFIRM_INTERVAL_MS = 600_000;

export const isSameRef = (a: TenantRef | undefined, b: TenantRef | undefined): boolean =>
  a === b || JSON.stringify([a?.uid, a?.placement, a?.members]) === JSON.stringify([b?.uid, b?.placement, b?.members]);

async function readRefs(keyspace: Keyspace, keys: string[], from?: Revision): Promise<(TenantRef | undefined)[]> {
  return refsIn(await readFrom(from, (consistency) => keyspace.get(keys, consistency)).catch(ifAbsent));
}

const refsIn = (result: GetResult | undefined): (TenantRef | undefined)[] =>
  (result?.records ?? []).map((record) => record && parseJsonBytes(record.value));

/** Commits only while `ref` has the name. */
export const successorBatch = (originalUid: string, ref: TenantRef): Batch => ({
  conditions: [{ type: 'field', key: nameKey(ref.name), field: 'uid', value: ref.uid }],
  operations: [putJson(successorKey(originalUid), ref)],
});

/** The entries of these uids, or of their successors. */
export const readRef = async (keyspace: Keyspace, name: string, from?: Revision): Promise<TenantRef | undefined> =>
  (await readRefs(keyspace, [nameKey(name)], from))[0];

async function readByUids(keyspace: Keyspace, uids: TenantUid[]): Promise<(TenantRef | undefined)[]> {
  const read = await readRefs(keyspace, [...uids.map(uidKey), ...uids.map(successorKey)]);
  const successors = read.slice(uids.length);
  if (successors.every((ref) => ref === undefined)) return read.slice(0, uids.length);
  return readRefs(
    keyspace,
    uids.map((uid, index) => uidKey(successors[index]?.uid ?? uid)),
  );
}

export class Directory {
  readonly #keyspace: () => KeyspaceView;
  readonly #entries = new LRUCache<string, TenantRef>({ max: MAX_ENTRIES });
  readonly #unknown = new ExpiringCache<true>(500, UNKNOWN_MS, 256);
  readonly #reads = new PacedReads((names: string[]) => this.#readPassively(names));
  /** The tenant that a uid has led to. A uid never changes its name. */
  readonly #names = new LRUCache<string, Pick<TenantRef, 'name' | 'uid'>>({ max: MAX_ENTRIES });
  readonly #readsByUid = new PacedReads((uids: TenantUid[]) => readByUids(this.#keyspace().passive.records, uids));
  /** A quorum read wakes `system`, so misses cause one only rarely. */
  readonly #confirmations = new TokenBucket(2, CONFIRM_INTERVAL_MS);
  /** The error of the last such read, which stands for further misses until it is repeated. */
  #outage: { error: unknown; until: number } | undefined;

  constructor(keyspace: () => KeyspaceView) {
    this.#keyspace = keyspace;
  }

  cached(name: string): TenantRef | undefined {
    return this.#entries.get(name);
  }

  /** Reads without a quorum and updates the cache. Only a request without credentials accepts a cached miss. */
  async lookUp(name: string, hasCredentials: boolean): Promise<TenantRef | undefined> {
    if (!hasCredentials && this.#unknown.get(name, Date.now())) return this.cached(name);
    let ref = await this.#reads.read(name);
    // After a crash, replicas apply their last entries only when an election commits them again.
    if (ref === undefined && hasCredentials) ref = await this.#confirmMiss(name);
    if (ref === undefined) this.#unknown.set(name, true, Date.now());
    else if (!isSameRef(ref, this.cached(name))) this.#reads.refund();
    this.#entries.set(name, ref);
    return ref;
  }

  /** For requests that anyone can make, so not even a miss needs a quorum. Updates the cache. */
  async lookUpByUid(uid: TenantUid): Promise<TenantRef | undefined> {
    const known = this.#names.get(uid);
    const cached = this.cached(known?.name ?? '');
    if (cached !== undefined && cached.uid === known?.uid) return cached;
    const ref = await this.#readsByUid.read(uid);
    if (ref === undefined) return undefined;
    this.#readsByUid.refund();
    this.#names.set(uid, ref);
    this.#entries.set(ref.name, ref);
    return ref;
  }

  /** A nearby follower may lag, so it neither denies a cluster nor confirms an entry that is in doubt. */
  async #readPassively(names: string[]): Promise<(TenantRef | undefined)[]> {
    const [passive, keys] = [this.#keyspace().passive.records, names.map(nameKey)];
    if (names.some((name) => this.#entries.has(name))) return readRefs(passive, keys);
    const result = await passive.get(keys, { type: 'leader', nearby: true }).catch(ifAbsent);
    return result?.nearby && result.records.includes(undefined) ? readRefs(passive, keys) : refsIn(result);
  }

  /** Throws while `system` has no quorum, because the cluster may exist. */
  async #confirmMiss(name: string): Promise<TenantRef | undefined> {
    const outage = this.#outage;
    if (outage === undefined && !this.#confirmations.take(Date.now())) return undefined;
    if (outage !== undefined && Date.now() < outage.until) throw outage.error;
    if (outage !== undefined) outage.until = Date.now() + OUTAGE_MS;
    try {
      const ref = await this.find(name);
      this.#outage = undefined;
      return ref;
    } catch (error) {
      this.#outage = { error, until: Date.now() + OUTAGE_MS };
      throw error;
    }
  }

  /** See `Deployment.find`. */
  async find(name: string, freshness?: 'asLastRead'): Promise<TenantRef | undefined> {
    const keyspace = this.#keyspace();
    return readRef(keyspace.records, name, freshness && keyspace.replicas.latestRevision());
  }

  /** Only a miss needs a quorum. */
  async findByUid(uid: TenantUid): Promise<TenantRef | undefined> {
    const [ref] = await readRefs(this.#keyspace().passive.records, [uidKey(uid)]);
    return ref ?? (await readRefs(this.#keyspace().records, [uidKey(uid)]))[0];
  }

  async publish({ name, uid, placement, members }: TenantRef, conditions: Condition[] = []): Promise<boolean> {
    const ref = { name, uid, placement, members };
    const value = jsonBytes(ref);
    const meta = { ...PLAIN_META, fields: { uid } };
    const operations = [nameKey(name), uidKey(uid)].map((key): Operation => ({ type: 'put', key, value, meta }));
    const { ok } = await this.#keyspace().records.propose({ conditions, operations });
    if (ok) this.#entries.set(name, ref);
    return ok;
  }

  async unpublish({ name, uid }: TenantRef): Promise<void> {
    const byUid: Operation = { type: 'delete', key: uidKey(uid) };
    const { ok } = await this.#keyspace().records.propose({
      conditions: [{ type: 'field', key: nameKey(name), field: 'uid', value: uid }],
      operations: [byUid, { type: 'delete', key: nameKey(name) }],
    });
    if (!ok) await this.#keyspace().records.propose({ conditions: [], operations: [byUid] });
    if (this.cached(name)?.uid === uid) this.#entries.delete(name);
  }
}
