/**
 * What all runs of a cluster's controllers know of `main`. One call brings it up to date, after which it serves every read
 * that accepts its revision: gets from recent records, and views from the journal. What it lacks is read from the leader.
 */
import { detached } from '../../keyspace/layers/recent-records.ts';
import { mayLeaveMain } from '../../keyspace/shared/shards.ts';
import type { Query } from '../../keyspace/shared/single-page.ts';
import { byKey } from '../../protocol/storage/key-order.ts';
import {
  type Consistency,
  type GetResult,
  type Keyspace,
  type ListPage,
  type ListRequest,
  REGISTRY_PREFIX,
  type Revision,
  type StoredRecord,
} from '../../protocol/storage/keyspace.ts';
import { passes } from '../../protocol/storage/selector-match.ts';
import { BudgetedCache } from '../../util/budgeted-cache.ts';
import { type Change, Journal } from './journal.ts';
import type { Snapshot } from './view-snapshot.ts';

/** The resources that change with each pod. Of all others, only the changed keys are followed. */
const FOLLOWED = [
  'pods',
  'replicasets',
  'deployments',
  'endpointslices',
  'statefulsets',
  'daemonsets',
  'jobs',
  'resourceclaims',
].map((name) => `${REGISTRY_PREFIX}${name}/`);
/** After more changes than this, reading each view again is no dearer. */
const MAX_UPDATE = { records: 1_024, bytes: 2 << 20 } as const;
const MAX_RECORD_BYTES = 2 << 20;
const ENTRY_BYTES = 600;

/** A key's state, from `revision` up to the journal's end. */
interface Known {
  record: StoredRecord | undefined;
  revision: Revision;
}

const isFollowed = (key: string): boolean => FOLLOWED.some((prefix) => key.startsWith(prefix));
const isCovered = (path: string): boolean => path.startsWith(REGISTRY_PREFIX) && !mayLeaveMain(path);

export class Store implements Pick<Keyspace, 'get' | 'list'> {
  readonly #storage: () => Pick<Keyspace, 'get' | 'list'>;
  readonly #journal = new Journal();
  readonly #known = new BudgetedCache<string, Known>(
    MAX_RECORD_BYTES,
    ({ record }, key) => ENTRY_BYTES + key.length + (record?.value.length ?? 0),
  );
  /** Nothing that was known before it is still valid. */
  #restartedAt: Revision = 0;
  #policyRevision: Revision = 0;
  #updating: Promise<void> | undefined;

  constructor(storage: () => Pick<Keyspace, 'get' | 'list'>) {
    this.#storage = storage;
  }

  async get(keys: string[], consistency: Consistency): Promise<GetResult> {
    if (!keys.every(isCovered)) return this.#storage().get(keys, consistency);
    if (consistency.type === 'notOlderThan' && this.#journal.end > 0) {
      await this.#reach(consistency.revision);
      const known = keys.map((key) => this.#lookUp(key));
      const [revision, policyRevision] = [this.#journal.end, this.#policyRevision];
      if (known.every((one) => one !== undefined))
        return { records: known.map(({ record }) => record), revision, policyRevision };
    }
    const result = await this.#storage().get(keys, this.#noOlder(consistency));
    if (consistency.type === 'notOlderThan' || consistency.type === 'linearizable') this.#learn(keys, result);
    return result;
  }

  async list(request: ListRequest): Promise<ListPage> {
    if (!isCovered(request.prefix)) return this.#storage().list(request);
    const page = await this.#storage().list({ ...request, consistency: this.#noOlder(request.consistency) });
    this.#begin(page);
    return page;
  }

  /** Whether {@link changesOf} is likely to serve this view. */
  covers({ prefix }: Query, { revision }: Snapshot<unknown>): boolean {
    return isCovered(prefix) && this.#journal.end > 0 && revision >= this.#journal.start;
  }

  /** What a list `since` the view would give, at `revision` or later. Undefined if only the leader can tell. */
  async changesOf(query: Query, view: Snapshot<unknown>, revision: Revision): Promise<ListPage | undefined> {
    await this.#reach(revision);
    const { start, end } = this.#journal;
    if (view.revision < start || view.revision > end) return undefined;
    const hasValues = isFollowed(query.prefix);
    const [records, removed]: [StoredRecord[], string[]] = [[], []];
    for (const { key, record } of this.#candidates(query, view, hasValues)) {
      if (!key.startsWith(query.prefix)) continue;
      if (!hasValues) return undefined;
      if (record === undefined || !passes(record.meta, query)) removed.push(key);
      else if (record.modRevision > view.revision) records.push(record);
    }
    return { records: records.sort(byKey), removed, revision: end, policyRevision: this.#policyRevision, more: false };
  }

  /** A small view of one term, such as a node's pods, does not pass over the changes of all others. */
  #candidates({ term }: Query, { revision, summaries }: Snapshot<unknown>, hasValues: boolean): Iterable<Change> {
    const journal = this.#journal;
    const all = journal.after(revision, term !== undefined && hasValues ? 2 * summaries.records + 16 : Infinity);
    if (all !== undefined) return all;
    const own = summaries.all.flatMap(({ key }) => journal.latest(key) ?? []);
    return new Set([...own, ...journal.withTerm(term!)].filter((change) => change.revision > revision));
  }

  #lookUp(key: string): Pick<Known, 'record'> | undefined {
    const change = this.#journal.latest(key);
    if (change !== undefined && isFollowed(key)) return change;
    const known = this.#known.get(key);
    return known && known.revision >= this.#restartedAt && known.revision <= this.#journal.end ? known : undefined;
  }

  /** The journal begins at the first response. */
  #begin({ revision, policyRevision }: GetResult | ListPage): void {
    if (this.#journal.end === 0) this.#restart(revision, policyRevision);
  }

  #learn(keys: readonly string[], result: GetResult): void {
    this.#begin(result);
    const { records, revision } = result;
    if (revision < this.#journal.start) return;
    for (const [i, key] of keys.entries()) {
      if ((this.#journal.latest(key)?.revision ?? 0) > revision) continue;
      const record = records[i];
      this.#known.set(key, { record: record && detached(record).record, revision });
    }
  }

  /** A run must not see an older state from the leader than it has seen here. */
  #noOlder(consistency: Consistency): Consistency {
    const { end } = this.#journal;
    return consistency.type === 'notOlderThan' && consistency.revision < end
      ? { ...consistency, revision: end }
      : consistency;
  }

  async #reach(revision: Revision): Promise<void> {
    while (this.#journal.end < revision) {
      this.#updating ??= this.#update(revision).finally(() => {
        this.#updating = undefined;
      });
      await this.#updating;
    }
  }

  async #update(wanted: Revision): Promise<void> {
    const { records, removed, revision, policyRevision, more } = await this.#storage().list({
      prefix: REGISTRY_PREFIX,
      mainOnly: true,
      limit: 0,
      maxBytes: MAX_UPDATE.bytes,
      consistency: { type: 'notOlderThan', revision: wanted },
      since: { revision: this.#journal.end, records: MAX_UPDATE.records, valuesOf: FOLLOWED },
    });
    if (removed === undefined || more) return this.#restart(revision, policyRevision);
    this.#policyRevision = policyRevision;
    for (const { key } of records) this.#known.delete(key);
    for (const key of removed) this.#known.delete(key);
    this.#journal.append(revision, records, removed);
  }

  #restart(revision: Revision, policyRevision: Revision): void {
    [this.#restartedAt, this.#policyRevision] = [revision, policyRevision];
    this.#journal.restart(revision);
  }
}
