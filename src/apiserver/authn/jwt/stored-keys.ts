/**
 * A copy of a provider's public keys in the cluster's storage. kube-apiserver keeps them in memory through an outage of
 * the provider, but a new isolate has none. The copy is used only then, so losing it is harmless.
 */

import type { JWK } from 'jose';
import type { KeyspaceView } from '../../../keyspace/shared/view.ts';
import { logPlatformError } from '../../../protocol/platform-errors.ts';
import { atRevision } from '../../../protocol/storage/at-revision.ts';
import { putJson } from '../../../protocol/storage/json-record.ts';
import type { Revision } from '../../../protocol/storage/keyspace.ts';
import { parseJsonBytes } from '../../../util/json-bytes.ts';
import { digest } from '../static-token.ts';

const PREFIX = '/gunwale/provider-keys/';
const RENEW_MS = 24 * 3_600_000;
const LIFETIME_MS = 7 * RENEW_MS;
const MAX_BYTES = 64 << 10;
const PUBLIC_FIELDS = ['kid', 'kty', 'alg', 'key_ops', 'n', 'e', 'crv', 'x', 'y'];

export interface PublishedKeys {
  jwks: JWK[];
  readAt: number;
}

interface Copy {
  text: string;
  readAt: number;
}

/** The same for the same keys. Too large a set is stored as an empty one, which replaces the last. */
function textOf(jwks: readonly JWK[]): string {
  const text = `[${jwks
    .map((jwk) => JSON.stringify(jwk, PUBLIC_FIELDS))
    .sort()
    .join()}]`;
  return text.length > MAX_BYTES ? '[]' : text;
}

const covers = (stored: Copy | undefined, { text, readAt }: Copy): boolean =>
  stored !== undefined && stored.text === text && Math.abs(readAt - stored.readAt) < RENEW_MS;

/** No method rejects. */
export class StoredKeys {
  readonly #source: string;
  /** Spares storage a read for each one of the provider. */
  #known: Copy | undefined;

  /** `source` is all that decides where the keys come from. */
  constructor(source: readonly string[]) {
    this.#source = JSON.stringify(source);
  }

  async load(keyspace: KeyspaceView, now: number): Promise<PublishedKeys | undefined> {
    try {
      const { copy } = await this.#read(keyspace);
      return copy && now - copy.readAt < LIFETIME_MS ? { jwks: JSON.parse(copy.text), readAt: copy.readAt } : undefined;
    } catch (error) {
      logPlatformError("reading a provider's stored keys", error);
      return undefined;
    }
  }

  /** Writes when the keys have changed, and once a day. */
  async save(keyspace: KeyspaceView, { jwks, readAt }: PublishedKeys): Promise<void> {
    const wanted = { text: textOf(jwks), readAt };
    if (covers(this.#known, wanted)) return;
    try {
      const { key, copy, revision } = await this.#read(keyspace);
      this.#known = copy;
      if (covers(copy, wanted)) return;
      const put = { ...putJson(key, wanted), ttlSeconds: LIFETIME_MS / 1000 };
      await keyspace.records.propose({ conditions: [atRevision(key, revision)], operations: [put] });
    } catch (error) {
      logPlatformError("storing a provider's keys", error);
    }
  }

  async #read(keyspace: KeyspaceView): Promise<{ key: string; copy?: Copy; revision?: Revision }> {
    const key = PREFIX + (await digest(this.#source));
    const [record] = (await keyspace.passive.records.get([key], { type: 'any' })).records;
    return {
      key,
      ...(record && { copy: parseJsonBytes<Copy>(record.value), revision: record.modRevision }),
    };
  }
}
