import { compactVerify, importJWK, type JWK } from 'jose';
import * as v from 'valibot';
import { logLimited } from '../../../protocol/platform-errors.ts';
import { within } from '../../../protocol/within.ts';
import { followRedirects } from '../../../util/redirects.ts';
import type { Outbound } from '../../outbound/index.ts';
import { boundedText } from '../../outbound/response-text.ts';
import { TokenFault } from '../token.ts';
import type { TokenDeps } from '../types.ts';
import { type PublishedKeys, StoredKeys } from './stored-keys.ts';

const TIMEOUT_MILLISECONDS = 30_000;
/** After so long, a token of a known key no longer waits for the provider. */
const PATIENCE_MILLISECONDS = 2_000;
/** A provider that does not answer is asked again after so long, as upstream does. */
const RETRY_MILLISECONDS = 10_000;
/** Unknown keys make the keys be read again, at most so often: anybody can send a token that names one. */
const SHORTEST_MILLISECONDS = 1_000;
/** Keys are read again after so long, so that one that was taken back is. */
const LONGEST_MILLISECONDS = 600_000;
const LARGEST_BYTES = 1 << 20;

const discoverySchema = v.object({ issuer: v.string(), jwks_uri: v.pipe(v.string(), v.minLength(1)) });
const keySetSchema = v.object({ keys: v.array(v.looseObject({ kty: v.string() })) });

interface Key {
  kid: string;
  jwk: JWK;
  /** By algorithm, imported when first needed. */
  imported: Map<string, CryptoKey>;
}

/** The keys of one issuer, as they were last read. */
interface KeySet {
  keys: Key[];
  readAt: number;
  /** When they are read again at the latest. */
  expires: number;
}

const keySetOf = ({ jwks, readAt }: PublishedKeys, expires: number): KeySet => ({
  keys: jwks.map((jwk) => ({ kid: typeof jwk.kid === 'string' ? jwk.kid : '', jwk, imported: new Map() })),
  readAt,
  expires,
});

export interface ProviderOptions {
  issuer: string;
  /** Where the discovery document is; empty: at the issuer's usual place. */
  discoveryURL: string;
  /** PEM certificates of the provider's authority; empty: the public ones. */
  authority: string;
  algorithms: readonly string[];
}

/** Milliseconds that an answer may be kept. */
function maxAge(response: Response): number {
  const seconds = /(?:^|[\s,])max-age=(\d{1,9})/.exec(response.headers.get('cache-control') ?? '')?.[1];
  return seconds === undefined ? LONGEST_MILLISECONDS : Math.min(Number(seconds) * 1000, LONGEST_MILLISECONDS);
}

/**
 * An OpenID provider's keys: discovered, cached in the isolate and read again when a token names one that is not known.
 * Holds values only: each request waits for its own reads.
 */
export class Provider {
  readonly #options: ProviderOptions;
  readonly #stored: StoredKeys;
  #loadedAt = Number.NEGATIVE_INFINITY;
  #jwksURL: string | undefined;
  #keys: KeySet | undefined;
  #failedAt = Number.NEGATIVE_INFINITY;

  constructor(options: ProviderOptions) {
    this.#options = options;
    this.#stored = new StoredKeys([options.issuer, options.discoveryURL, options.authority]);
  }

  /** The payload of a token of this issuer. Throws TokenFault when no key signed it. */
  async verified(token: string, header: { alg: string; kid: string }, deps: TokenDeps): Promise<string> {
    const [cached, now] = [this.#keys, deps.now().getTime()];
    if (cached !== undefined && now < cached.expires) {
      const payload = await this.#verify(token, header, cached.keys);
      if (payload !== undefined) return payload;
      if (now - cached.readAt < SHORTEST_MILLISECONDS) throw wrongSignature();
    }
    const reading = this.#read(deps, now);
    deps.keep?.(reading);
    const prompt = await within(PATIENCE_MILLISECONDS, reading).catch(() => undefined);
    const earlier = prompt === undefined ? await this.#lastKnown(deps) : undefined;
    const payload =
      (await this.#verify(token, header, earlier?.keys ?? [])) ??
      (await this.#verify(token, header, (await reading)?.keys ?? []));
    if (payload !== undefined) return payload;
    throw this.#keys === undefined ? new TokenFault('oidc: authenticator not initialized') : wrongSignature();
  }

  /** The newest keys that any isolate has read. They serve until the provider is asked again. */
  async #lastKnown({ keyspace, now: clock }: TokenDeps): Promise<KeySet | undefined> {
    const now = clock().getTime();
    if (now - this.#loadedAt < RETRY_MILLISECONDS) return this.#keys;
    const stored = await this.#stored.load(keyspace, now);
    this.#loadedAt = now;
    if (stored !== undefined && stored.readAt > (this.#keys?.readAt ?? 0)) this.#keys = keySetOf(stored, 0);
    if (this.#keys !== undefined) this.#keys.expires = Math.max(this.#keys.expires, now + RETRY_MILLISECONDS);
    return this.#keys;
  }

  async #verify(
    token: string,
    header: { alg: string; kid: string },
    keys: readonly Key[],
  ): Promise<string | undefined> {
    for (const key of keys) {
      if (header.kid !== '' && key.kid !== header.kid) continue;
      try {
        const imported = key.imported.get(header.alg) ?? (await importJWK(key.jwk, header.alg));
        if (!(imported instanceof CryptoKey)) continue;
        key.imported.set(header.alg, imported);
        const { payload } = await compactVerify(token, imported, { algorithms: [...this.#options.algorithms] });
        return new TextDecoder().decode(payload);
      } catch {
        // Another key may have signed it.
      }
    }
    return undefined;
  }

  /** Undefined if the provider fails. */
  async #read({ outbound, keyspace, keep }: TokenDeps, now: number): Promise<KeySet | undefined> {
    if (now - this.#failedAt < RETRY_MILLISECONDS) return undefined;
    try {
      this.#jwksURL ??= await this.#discover(outbound);
      const { value, response } = await this.#get(outbound, this.#jwksURL, keySetSchema);
      const published = { jwks: value.keys.filter((jwk) => jwk.use === undefined || jwk.use === 'sig'), readAt: now };
      this.#keys = keySetOf(published, now + maxAge(response));
      const saving = this.#stored.save(keyspace, published);
      if (keep) keep(saving);
      else await saving;
      return this.#keys;
    } catch (error) {
      this.#failedAt = now;
      const why = error instanceof Error ? error.message : String(error);
      logLimited('OpenID provider', `${this.#options.issuer}: ${why}`, 'warn');
      return undefined;
    }
  }

  async #discover(outbound: Outbound): Promise<string> {
    const { issuer, discoveryURL } = this.#options;
    const url = discoveryURL || `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`;
    const { value } = await this.#get(outbound, url, discoverySchema);
    if (value.issuer !== issuer)
      throw new Error(
        `issuer did not match the issuer returned by provider, expected "${issuer}" got "${value.issuer}"`,
      );
    return value.jwks_uri;
  }

  async #get<S extends v.GenericSchema>(outbound: Outbound, url: string, schema: S) {
    const response = await followRedirects(url, (next) =>
      outbound({
        url: next,
        method: 'GET',
        headers: { accept: 'application/json' },
        authority: this.#options.authority,
        timeoutMilliseconds: TIMEOUT_MILLISECONDS,
      }),
    );
    const text = await boundedText(response, LARGEST_BYTES);
    if (response.status !== 200) throw new Error(`${url} answers ${response.status}`);
    if (text === undefined) throw new Error(`${url} answers too much`);
    return { value: v.parse(schema, JSON.parse(text)), response };
  }
}

const wrongSignature = () =>
  new TokenFault('oidc: verify token: failed to verify signature: failed to verify id token signature');
