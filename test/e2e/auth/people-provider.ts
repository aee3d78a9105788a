/** An OpenID provider for people, a browser that signs in to it, and GitHub Actions' token service. */
import { createServer, type IncomingMessage, type RequestListener } from 'node:http';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import { importJWK, SignJWT } from 'jose';
import Provider from 'oidc-provider';
import type { Authority } from '../../support/authority.ts';
import { listen } from '../cli/run.ts';
import { type Peer, serve, signingKey } from './peers.ts';

const GROUPS: Record<string, string[]> = { ann: ['developers'], bob: ['developers'] };

export interface PeopleProvider extends Peer {
  /** Requests to the token endpoint that succeeded. */
  grants(): number;
  /** The environment of a GitHub Actions job whose tokens name this user. */
  jobEnv(user: string): Record<string, string>;
}

export async function startPeopleProvider(authority: Authority): Promise<PeopleProvider> {
  let handle: RequestListener;
  let grants = 0;
  const peer = await serve(authority, (incoming, response) => {
    response.on('finish', () => incoming.url === '/token' && response.statusCode === 200 && grants++);
    handle(incoming, response);
  });
  const key = await signingKey('people');
  handle = new Provider(peer.url, {
    jwks: { keys: [key] },
    clients: [
      {
        client_id: 'gunwale',
        application_type: 'native',
        token_endpoint_auth_method: 'none',
        grant_types: ['authorization_code', 'refresh_token', 'urn:ietf:params:oauth:grant-type:device_code'],
        redirect_uris: ['http://127.0.0.1/callback'],
      },
    ],
    features: { deviceFlow: { enabled: true } },
    pkce: { required: () => true },
    conformIdTokenClaims: false,
    claims: { openid: ['sub'], email: ['email'], groups: ['groups'] },
    findAccount: (_context: unknown, sub: string) => ({
      accountId: sub,
      claims: () => ({ sub, email: `${sub}@example.com`, groups: GROUPS[sub] ?? [] }),
    }),
  }).callback();
  const jobs = createServer(async (incoming, response) => {
    const user = incoming.headers.authorization!.replace('Bearer ', '');
    const value = await new SignJWT({ email: `${user}@example.com`, groups: GROUPS[user] ?? [] })
      .setProtectedHeader({ alg: 'RS256', kid: key.kid! })
      .setIssuer(peer.url)
      .setAudience(new URL(incoming.url!, peer.url).searchParams.get('audience')!)
      .setExpirationTime('5m')
      .sign(await importJWK(key));
    response.end(JSON.stringify({ value }));
  });
  const port = await listen(jobs);
  return {
    url: peer.url,
    grants: () => grants,
    jobEnv: (user) => ({
      GITHUB_ACTIONS: 'true',
      ACTIONS_ID_TOKEN_REQUEST_URL: `http://127.0.0.1:${port}/?api-version=2.0`,
      ACTIONS_ID_TOKEN_REQUEST_TOKEN: user,
    }),
    close() {
      peer.close();
      jobs.close();
    },
  };
}

/** Follows redirects and submits each page's form as `user`. Without a user, it cancels. */
export async function browse(start: string, ca: string, user?: string): Promise<void> {
  const cookies = new Map<string, string>();
  let [url, form] = [new URL(start), undefined as URLSearchParams | undefined];
  while (url.protocol === 'https:') {
    const headers = { cookie: [...cookies.values()].join('; '), 'content-type': 'application/x-www-form-urlencoded' };
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      request(url.href, { ca, agent: false, headers, method: form ? 'POST' : 'GET' }, resolve)
        .on('error', reject)
        .end(form?.toString()),
    );
    for (const cookie of response.headers['set-cookie'] ?? [])
      cookies.set(cookie.split('=')[0]!, cookie.split(';')[0]!);
    const page = await text(response);
    if (response.statusCode! >= 400) throw new Error(`${url}: ${page}`);
    const action = /<form[^>]* action="([^"]+)"/.exec(page)?.[1];
    const next = response.headers.location ?? (action && (user ? action : `${action}/abort`));
    if (next === undefined) return;
    const hidden = [...page.matchAll(/type="hidden" name="(\w+)" value="([^"]*)"/g)].map((match) => match.slice(1));
    form =
      action && user ? new URLSearchParams({ ...Object.fromEntries(hidden), login: user, password: 'any' }) : undefined;
    url = new URL(next, url);
  }
  await fetch(url);
}
