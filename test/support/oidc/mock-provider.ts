/** An OpenID provider that follows a profile, and at which the user `ann` is signed in already. */

import { hash, randomUUID } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { createServer } from 'node:https';
import { text } from 'node:stream/consumers';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import { onTestFinished } from 'vitest';
import { send } from '../../../src/cli/shared/http.ts';
import { listen } from '../../e2e/cli/run.ts';
import { authority } from '../authority.ts';
import { type Profile, refuse } from './profiles.ts';

type Fields = Record<string, string>;
interface Answer {
  status: number;
  body?: object | string;
  location?: string;
}

const [ca, keys] = await Promise.all([authority('provider'), generateKeyPair('RS256')]);
const ok = (body: object): Answer => ({ status: 200, body });

export class MockProvider {
  readonly ca = ca.certificate;
  readonly profile: Profile;
  /** Authorizations by code, device code or refresh token. Each works once. */
  readonly grants = new Map<string, Fields>();
  /** What the user has opened. */
  readonly visits: URL[] = [];
  /** The grant type and scopes of each ID token. */
  readonly issued: string[] = [];
  /** So many more requests get 503. */
  failures = 0;
  issuer = '';

  private constructor(profile: Profile) {
    this.profile = { ...profile };
  }

  /** It stops with the test. */
  static async start(profile: Profile): Promise<MockProvider> {
    const provider = new MockProvider(profile);
    const server = createServer(await ca.issue(['127.0.0.1']), async (request, response) => {
      const { status, body = '', location } = await provider.#answer(request);
      response.writeHead(status, {
        'content-type': typeof body === 'string' ? 'text/html' : 'application/json',
        ...(location && { location }),
      });
      response.end(typeof body === 'string' ? body : JSON.stringify(body));
    });
    onTestFinished(() => server.close().closeAllConnections());
    provider.issuer = `https://127.0.0.1:${await listen(server)}${profile.path ?? ''}`;
    return provider;
  }

  /** Opens the links in the plugin's output. Returns the page on which the user is stuck, if any. */
  async follow(output: string): Promise<string | undefined> {
    const link = /Sign in at (\S+)/.exec(output)?.[1];
    if (link === undefined) return undefined;
    this.visits.push(new URL(link));
    const response = await send(link, { headers: {} }, this.ca);
    if (response.status === 302) await send(response.headers.get('location')!, { headers: {} });
    return (await response.text()) || undefined;
  }

  idToken(audience: string, nonce?: string): Promise<string> {
    return new SignJWT({ sub: 'ann', email: 'ann@example.com', groups: ['developers'], nonce, ...this.profile.claims })
      .setProtectedHeader({ alg: 'RS256' })
      .setJti(randomUUID())
      .setIssuer(this.issuer)
      .setAudience(audience)
      .setIssuedAt()
      .setExpirationTime('1h')
      .sign(keys.privateKey);
  }

  async #answer(request: IncomingMessage): Promise<Answer> {
    const { issuer, profile } = this;
    const url = new URL(request.url!, issuer);
    const given = Object.fromEntries(new URLSearchParams((await text(request)) || url.search));
    if (this.failures-- > 0) return { status: 503 };
    switch (url.pathname.split('/').at(-1)) {
      case 'openid-configuration':
        return { status: 302, location: '../metadata' };
      case 'metadata':
        return ok({
          issuer,
          authorization_endpoint: `${issuer}/authorize`,
          device_authorization_endpoint: `${issuer}/device`,
          token_endpoint: `${issuer}/token`,
          jwks_uri: `${issuer}/keys`,
          scopes_supported: ['openid', 'offline_access', 'email', 'profile', 'groups'],
          ...profile.metadata,
        });
      case 'keys':
        return ok({ keys: [await exportJWK(keys.publicKey)] });
      case 'authorize':
        return this.#authorize(given);
      case 'device': {
        const code = this.#grant({ ...given, pending: 'true' });
        const link = { [profile.verificationField ?? 'verification_uri']: `${issuer}/verify?code=${code}` };
        return (
          profile.device?.(given) ||
          ok({ ...link, device_code: code, user_code: 'CODE', expires_in: 300, interval: 0.01 })
        );
      }
      case 'verify':
        if (profile.devicePage) return { status: 400, body: profile.devicePage };
        delete this.grants.get(given.code!)!.pending;
        return { status: 200 };
      default:
        return this.#token(given, request.headers.authorization);
    }
  }

  #grant(authorization: Fields): string {
    const code = randomUUID();
    this.grants.set(code, authorization);
    return code;
  }

  #authorize(given: Fields): Answer {
    if (this.profile.redirectUri?.test(given.redirect_uri!) === false)
      return { status: 400, body: 'Unregistered redirect_uri' };
    const refusal = this.profile.authorize?.(given) || undefined;
    if (typeof refusal?.body === 'string') return refusal;
    const result = refusal?.body ?? { code: this.#grant(given), iss: this.issuer };
    return {
      status: 302,
      location: `${given.redirect_uri}?${new URLSearchParams({ ...result, state: given.state! })}`,
    };
  }

  async #token(given: Fields, header = ''): Promise<Answer> {
    const { secret, refreshError, pendingStatus, exchange, givesRefreshToken } = this.profile;
    const shown = secret?.method === 'basic' ? atob(header.slice('Basic '.length)).split(':')[1] : given.client_secret;
    if (shown !== secret?.value) return refuse('invalid_client', '', 401);
    const code = (given.code ?? given.device_code ?? given.refresh_token)!;
    const grant = this.grants.get(code);
    if (grant === undefined) return refreshError ?? refuse('invalid_grant');
    if (grant.pending) return refuse('authorization_pending', '', pendingStatus);
    this.grants.delete(code);
    const challenge = given.code_verifier && hash('sha256', given.code_verifier, 'base64url');
    if (!given.refresh_token && (challenge !== grant.code_challenge || given.redirect_uri !== grant.redirect_uri))
      return refuse('invalid_grant');
    const refusal = exchange?.(grant);
    if (refusal) return refusal;
    this.issued.push(`${given.grant_type!.split(':').at(-1)}: ${grant.scope}`);
    const isRenewable = givesRefreshToken?.(grant) ?? grant.scope!.includes('offline_access');
    const tokens = {
      access_token: 'opaque',
      token_type: 'Bearer',
      id_token: await this.idToken(grant.client_id!, grant.nonce),
    };
    return ok({ ...tokens, ...(isRenewable && { refresh_token: this.#grant(grant) }) });
  }
}
