/**
 * The mode of impersonation that last succeeded for each requestor. As in kube-apiserver it is tried first, which decides
 * the wording of a refusal and a node's groups. It is stored so that all isolates agree, and written only when it changes.
 * It grants nothing, so a storage error just leaves the default order.
 */
import { ANONYMOUS } from '../../machinery/api/identity.ts';
import { type Keyspace, PLAIN_META } from '../../protocol/storage/keyspace.ts';
import { ExpiringCache } from '../../util/cache.ts';
import { TokenBucket } from '../../util/token-bucket.ts';
import { digest } from './static-token.ts';

const PREFIX = '/gunwale/impersonation/';
const STORED_SECONDS = 24 * 3600;
const CACHED_MS = 60_000;
const CACHED_REQUESTORS = 1000;

/** An isolate's state for one cluster. */
interface ModeCache {
  /** By key; empty where no mode is stored. */
  verbs: ExpiringCache<string>;
  /** Limits a requestor who alternates between modes, whose reads would otherwise each cause a write. */
  writes: TokenBucket;
}

export const newModeCache = (): ModeCache => ({
  verbs: new ExpiringCache(CACHED_REQUESTORS, CACHED_MS, 256),
  writes: new TokenBucket(50, 10_000),
});

export class ModeMemory {
  readonly #cache: ModeCache;
  readonly #keyspace: Pick<Keyspace, 'get' | 'propose'>;
  readonly #now: number;

  constructor(cache: ModeCache, keyspace: Pick<Keyspace, 'get' | 'propose'>, now: Date) {
    this.#cache = cache;
    this.#keyspace = keyspace;
    this.#now = now.getTime();
  }

  /** The verb of the last mode, which may be out of date. */
  async recent(requestor: string): Promise<string> {
    const key = await keyOf(requestor);
    return this.#cache.verbs.get(key, this.#now) ?? this.#read(key, 'any');
  }

  /** As {@link recent}, but from the leader. Anonymous requests get the cached value, so that a flood causes no reads. */
  async current(requestor: string): Promise<string> {
    return requestor === ANONYMOUS ? this.recent(requestor) : this.#read(await keyOf(requestor), 'leader');
  }

  async record(requestor: string, verb: string): Promise<void> {
    const key = await keyOf(requestor);
    this.#cache.verbs.set(key, verb, this.#now);
    if (!this.#cache.writes.take(this.#now)) return;
    const meta = { ...PLAIN_META, fields: { verb } };
    const put = { type: 'put', key, value: new Uint8Array(), meta, ttlSeconds: STORED_SECONDS } as const;
    await this.#keyspace.propose({ conditions: [], operations: [put] }).catch(() => undefined);
  }

  async #read(key: string, type: 'any' | 'leader'): Promise<string> {
    const result = await this.#keyspace.get([key], { type }).catch(() => undefined);
    const verb = result?.records[0]?.meta.fields.verb ?? '';
    this.#cache.verbs.set(key, verb, this.#now);
    return verb;
  }
}

const keyOf = async (requestor: string): Promise<string> => PREFIX + (await digest(requestor));
