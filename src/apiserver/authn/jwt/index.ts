import { withGates } from '../../../machinery/api/features.ts';
import type { JsonObject } from '../../../machinery/api/object.ts';
import { type JwtConfiguration, SIGNING_ALGORITHMS } from '../../config/authn/jwt.ts';
import type { Config } from '../../config/index.ts';
import { perConfig } from '../per-config.ts';
import type { TokenIdentity } from '../token.ts';
import type { TokenDeps } from '../types.ts';
import { type RegisteredClaims, registeredClaims, unverified } from './claims.ts';
import { decodedPart } from './decoded.ts';
import { expandDistributed } from './distributed.ts';
import { Provider } from './provider.ts';
import { ClaimsMapper } from './user.ts';

const NOT_BEFORE_LEEWAY_SECONDS = 60;
const GOOGLE = 'https://accounts.google.com';

/** As far as dates go. */
const MAX_SECONDS = 8.64e12;
/** A later time overflows in Go, into the past. */
const OVERFLOW_SECONDS = 2 ** 63 - 62_135_596_800;

/** A time as Go prints it; the zero time where there is none. */
function goTime(seconds: number | undefined): string {
  if (seconds === undefined) return '0001-01-01 00:00:00 +0000 UTC';
  if (Math.abs(seconds) > MAX_SECONDS) return String(seconds);
  return new Date(Math.floor(seconds) * 1000).toISOString().replace('T', ' ').replace('.000Z', ' +0000 UTC');
}

/** Google's tokens leave out the scheme, whatever its own documents say. */
const issuerOf = (claims: { iss?: unknown }) => (claims.iss === 'accounts.google.com' ? GOOGLE : claims.iss);

/** One configured issuer, ready for use: its provider's keys stay with it. */
class JwtIssuer {
  readonly #config: JwtConfiguration;
  readonly #algorithms: readonly string[];
  readonly #mapper: ClaimsMapper;
  readonly #provider: Provider;
  /** Providers of distributed claims, by issuer. */
  readonly #others = new Map<string, Provider>();

  constructor(config: JwtConfiguration, algorithms: readonly string[]) {
    this.#config = config;
    this.#algorithms = algorithms;
    this.#mapper = new ClaimsMapper(config);
    const { url, discoveryURL, certificateAuthority } = config.issuer;
    this.#provider = new Provider({ issuer: url, discoveryURL, authority: certificateAuthority, algorithms });
  }

  get url(): string {
    return this.#config.issuer.url;
  }

  async identify(token: string, deps: TokenDeps): Promise<TokenIdentity> {
    const claims = await this.#verified(token, this.url, this.#provider, deps);
    const { groups } = this.#config.claimMappings;
    if (groups.claim !== '') await this.#expand(claims, groups.claim, deps);
    return { user: this.#mapper.userOf(claims) };
  }

  async #expand(claims: JsonObject, claim: string, deps: TokenDeps): Promise<void> {
    const authority = this.#config.issuer.certificateAuthority;
    await expandDistributed(claims, claim, { outbound: deps.outbound, authority }, (jwt, issuer) => {
      const provider =
        this.#others.get(issuer) ?? new Provider({ issuer, discoveryURL: '', authority, algorithms: this.#algorithms });
      if (this.#others.size < 16) this.#others.set(issuer, provider);
      return this.#verified(jwt, issuer, provider, deps);
    });
  }

  /** The claims of a token with a good signature, audience and time. */
  async #verified(token: string, issuer: string, provider: Provider, deps: TokenDeps): Promise<JsonObject> {
    const header = decodedPart(token, 0);
    const algorithm = typeof header?.alg === 'string' ? header.alg : '';
    if (!this.#algorithms.includes(algorithm)) {
      const expected = `[${this.#algorithms.map((a) => JSON.stringify(a)).join(' ')}]`;
      throw unverified(
        `id token signed with unsupported algorithm, expected ${expected} got ${JSON.stringify(algorithm)}`,
      );
    }
    const kid = header?.kid ?? '';
    if (typeof kid !== 'string' || header?.b64 === false) throw unverified('malformed jwt');
    const payload = await provider.verified(token, { alg: algorithm, kid }, deps);
    const claims = JSON.parse(payload) as JsonObject;
    this.#check(registeredClaims(claims), issuer, deps.now().getTime() / 1000);
    return claims;
  }

  #check(claims: RegisteredClaims, issuer: string, now: number): void {
    if (issuerOf(claims) !== issuer)
      throw unverified(
        `id token issued by a different provider, expected ${JSON.stringify(issuer)} got ${JSON.stringify(claims.iss)}`,
      );
    const several = this.#config.issuer.audiences.length > 1;
    if (!several) this.#checkAudience(claims);
    const { exp: expiry, nbf: notBefore } = claims;
    if (expiry === undefined || expiry < now || expiry >= OVERFLOW_SECONDS)
      throw unverified(`token is expired (Token Expiry: ${goTime(expiry)})`);
    if (notBefore !== undefined && now + NOT_BEFORE_LEEWAY_SECONDS < notBefore)
      throw unverified(`current time ${goTime(now)} before the nbf (not before) time: ${goTime(notBefore)}`);
    if (several) this.#checkAudience(claims);
  }

  #checkAudience({ aud: given = [] }: RegisteredClaims): void {
    const { audiences } = this.#config.issuer;
    if (given.some((audience) => audiences.includes(audience))) return;
    const list = (all: readonly unknown[]) => `[${all.map((one) => JSON.stringify(one)).join(' ')}]`;
    const expected = audiences.length === 1 ? JSON.stringify(audiences[0]) : `in ${list([...audiences].sort())}`;
    throw unverified(`expected audience ${expected} got ${list(given)}`);
  }
}

/** The issuers of a configuration, which are made ready once: compiling their expressions costs more than a request. */
const issuersOf = perConfig((config: Config): JwtIssuer[] => {
  const { jwt, signingAlgorithms } = config.authentication;
  const algorithms = signingAlgorithms.length > 0 ? signingAlgorithms : SIGNING_ALGORITHMS;
  return withGates(config, () => jwt.map((one) => new JwtIssuer(one, algorithms)));
});

/**
 * Tokens of the configured OpenID issuers (OpenID Connect Core 1.0; AuthenticationConfiguration v1): signed with one of
 * the provider's published keys, for one of the issuer's audiences, not expired; their claims make the user.
 */
export async function jwtToken(
  token: string,
  _audiences: readonly string[],
  deps: TokenDeps,
): Promise<TokenIdentity | undefined> {
  if (deps.config.authentication.jwt.length === 0) return undefined;
  const claimed = decodedPart(token, 1);
  const url = claimed === undefined ? undefined : issuerOf(claimed);
  const issuer = issuersOf(deps.config).find((one) => one.url === url);
  return issuer?.identify(token, deps);
}
