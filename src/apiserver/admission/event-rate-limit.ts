import { createHash } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { mapOf, text } from '../../machinery/api/fields.ts';
import { tooManyRequests } from '../../machinery/status/status.ts';
import { aggregate } from '../../util/go-strings.ts';
import type { Settings } from '../config/admission/configuration.ts';
import type { Attributes, Plugin } from '../context/context.ts';

type Limit = Settings['EventRateLimit']['limits'][number];

/** Longer keys are remembered by their digest, so that `cacheSize` bounds the memory. */
const MAX_KEY_LENGTH = 128;

/** What shares a limit. */
const keys: Readonly<Record<Limit['type'], (attributes: Attributes) => string>> = {
  Server: () => '',
  Namespace: ({ namespace }) => namespace,
  User: ({ ctx }) => ctx.user.name,
  SourceAndObject: ({ object }) => {
    const { source, involvedObject } = object!;
    const { component, host } = mapOf(source);
    const { kind, namespace, name, uid, apiVersion } = mapOf(involvedObject);
    return [component, host, kind, namespace, name, uid, apiVersion].map(text).join('');
  },
};

/** Tokens that are left, and when that was. */
interface Bucket {
  tokens: number;
  at: number;
}

/** Token buckets by key, the least recently used forgotten first. */
class Buckets {
  readonly #limit: Limit;
  readonly #buckets: LRUCache<string, Bucket>;

  constructor(limit: Limit) {
    this.#limit = limit;
    // Not `max`, which allocates all entries up front.
    this.#buckets = new LRUCache({ maxSize: Math.floor(limit.cacheSize), sizeCalculation: () => 1 });
  }

  /** Takes a token where one is left; a fault where none is. */
  take(attributes: Attributes): string | undefined {
    const { type, qps, burst } = this.#limit;
    const key = keys[type](attributes);
    const now = attributes.ctx.now().getTime();
    const id = key.length > MAX_KEY_LENGTH ? createHash('sha256').update(key).digest('base64') : key;
    const known = this.#buckets.get(id) ?? { tokens: burst, at: now };
    const tokens = Math.min(burst, known.tokens + (Math.max(0, now - known.at) / 1000) * qps);
    this.#buckets.set(id, { tokens: tokens >= 1 ? tokens - 1 : tokens, at: now });
    return tokens >= 1 ? undefined : `limit reached on type ${type} for key ${key}`;
  }
}

/** Keeps floods of events from the store. The count is each isolate's own, as upstream's is each server's. */
export function eventRateLimit({ EventRateLimit }: Settings): Plugin {
  const buckets = EventRateLimit.limits.map((limit) => new Buckets(limit));
  return {
    name: 'EventRateLimit',
    resources: ['/events'],
    operations: ['CREATE', 'UPDATE'],
    validate: (attributes) => {
      if (attributes.dryRun) return;
      const faults = buckets.flatMap((limit) => limit.take(attributes) ?? []);
      if (faults.length === 0) return;
      const error = tooManyRequests(`Too many requests: ${aggregate(faults)}`, 0);
      delete error.status.details;
      throw error;
    },
  };
}
