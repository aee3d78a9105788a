/**
 * Reuses what admission has just read, so that each pod of a burst needs only its proposal. A cached result counts as read
 * `nearby`: the leader checks it with the proposal, and a stale one costs another attempt.
 */

import type {
  Consistency,
  GetResult,
  Keyspace,
  ListPage,
  ListRequest,
  Revision,
  StoredRecord,
} from '../../protocol/storage/keyspace.ts';
import { BudgetedCache } from '../../util/budgeted-cache.ts';
import { wrap } from '../shared/view.ts';
import { detached } from './recent-records.ts';

const INPUT = /^\/registry\/(?:namespaces|serviceaccounts|priorityclasses|minions)\//;
/** Anything else that is missing fails the request, and is often about to be created. */
const OPTIONAL = '/registry/minions/';
const RECORD_MS = 10_000;
/** To check a list, the leader goes through the changes since it was read. */
const LIST_MS = 1_000;
const MAX_BYTES = 1 << 20;
const ENTRY_OVERHEAD = 500;

interface Entry {
  records: StoredRecord[];
  revision: Revision;
  readAt: number;
}

const sizeOf = ({ records }: Entry, key: string): number =>
  records.reduce((sum, { value }) => sum + ENTRY_OVERHEAD + value.length, ENTRY_OVERHEAD + key.length);

const isCacheable = (consistency: Consistency, keys: readonly string[]): boolean =>
  consistency.type === 'leader' && consistency.nearby === true && keys.every((key) => INPUT.test(key));

const isWhole = ({ after, limit, selector, term, keysOnly }: ListRequest): boolean =>
  !(after || limit || selector || term || keysOnly);

/** One for each shard in an isolate. */
export class AdmissionInputs {
  /** By key or prefix. */
  readonly #entries = new BudgetedCache<string, Entry>(MAX_BYTES, sizeOf);

  over(inner: Keyspace, now: () => number): Keyspace {
    return wrap(inner, {
      get: (keys, consistency) =>
        isCacheable(consistency, keys) ? this.#get(inner, keys, consistency, now()) : inner.get(keys, consistency),
      list: (request) =>
        isCacheable(request.consistency, [request.prefix]) && isWhole(request)
          ? this.#list(inner, request, now())
          : inner.list(request),
      propose: async (batch, policyRevision) => {
        const result = await inner.propose(batch, policyRevision);
        for (const one of result.ok ? batch.operations : batch.conditions) if ('key' in one) this.#evict(one.key);
        return result;
      },
    });
  }

  async #get(inner: Keyspace, keys: string[], consistency: Consistency, now: number): Promise<GetResult> {
    const known = keys.map((key) => this.#lookUp(key, now, RECORD_MS));
    if (known.every((entry) => entry !== undefined))
      return { records: known.map(({ records }) => records[0]), revision: 0, policyRevision: 0, nearby: true };
    const result = await inner.get(keys, consistency);
    for (const [i, key] of keys.entries()) {
      const record = result.records[i];
      if (record !== undefined || key.startsWith(OPTIONAL))
        this.#store(key, record ? [record] : [], result.revision, now);
      else this.#evict(key);
    }
    return result;
  }

  async #list(inner: Keyspace, request: ListRequest, now: number): Promise<ListPage> {
    const known = this.#lookUp(request.prefix, now, LIST_MS);
    if (known !== undefined)
      return { records: known.records, revision: known.revision, policyRevision: 0, more: false, nearby: true };
    const page = await inner.list(request);
    if (!page.more) this.#store(request.prefix, page.records, page.revision, now);
    return page;
  }

  #lookUp(key: string, now: number, lifetime: number): Entry | undefined {
    const entry = this.#entries.get(key);
    return entry !== undefined && Math.abs(now - entry.readAt) < lifetime ? entry : undefined;
  }

  #store(key: string, records: readonly StoredRecord[], revision: Revision, readAt: number): void {
    this.#entries.set(key, { records: records.map((record) => detached(record).record), revision, readAt });
  }

  #evict(key: string): void {
    if (!INPUT.test(key)) return;
    this.#entries.delete(key);
    this.#entries.delete(key.slice(0, key.lastIndexOf('/') + 1));
  }
}
