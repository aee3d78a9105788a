/** The links that open a private Ingress. A link is a signed token for one host name; the browser keeps it as a cookie. */

import { createHash } from 'node:crypto';
import { jwtVerify, SignJWT } from 'jose';
import { labelBelow } from '../../machinery/meta/ingress.ts';
import { serviceUnavailable } from '../../machinery/status/status.ts';
import type { Config } from '../config/index.ts';
import { clusterIdIn } from '../config/ingress-names.ts';
import { originalUidOf } from '../config/original-uid.ts';
import type { PolicyBundle } from '../policy/bundle.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { LINK_COOKIE, LINK_PARAMETER } from './headers.ts';
import { Page } from './page.ts';

const keys = new WeakMap<Config, Uint8Array>();

/** Derived from the key that signs service account tokens, so rotating that ends all links. */
function keyOf(config: Config): Uint8Array {
  const secret = (config.serviceAccountSigningKey ?? config.serviceAccountKeys[0])?.privateJwk.d;
  if (typeof secret !== 'string') throw serviceUnavailable('the cluster has no service account key to sign links with');
  const key =
    keys.get(config) ??
    createHash('sha256')
      .update(`ingress-link/${originalUidOf(config)}/${secret}`)
      .digest();
  keys.set(config, key);
  return key;
}

/** `credential`: the id of the issued credential that the link is revoked with. */
export async function linkUrl(
  config: Config,
  label: string,
  expiresAt: Date,
  credential: string | undefined,
): Promise<string> {
  const claims = new SignJWT({ credential }).setProtectedHeader({ alg: 'HS256' }).setAudience(label);
  const token = await claims.setExpirationTime(expiresAt).sign(keyOf(config));
  return new URL(`https://${label}.${config.ingressDomain}/?${LINK_PARAMETER}=${token}`).href;
}

export interface Visit {
  config: Config;
  credentials: PolicyBundle['credentials'];
  request: ClientRequest;
  url: URL;
  label: string;
}

/** 0 for a token that is not valid here. */
async function secondsLeft({ config, credentials, label }: Visit, token: string): Promise<number> {
  const verifying = jwtVerify<{ credential?: string }>(token, keyOf(config), {
    algorithms: ['HS256'],
    audience: label,
  });
  const { exp = 0, credential } = (await verifying.catch(() => undefined))?.payload ?? {};
  return credential === undefined || credentials.has(credential) ? Math.max(0, Math.ceil(exp - Date.now() / 1000)) : 0;
}

/** Moves a link's token from the URL into a cookie. Undefined if the URL is not a link. */
export async function openLink(visit: Visit): Promise<Response | undefined> {
  const { search, searchParams, host, pathname } = visit.url;
  const token = search === '' ? null : searchParams.get(LINK_PARAMETER);
  if (token === null) return undefined;
  const seconds = await secondsLeft(visit, token);
  if (seconds === 0 && visit.config.ingress === 'private')
    throw new Page(403, 'This link has expired or is not valid. Ask for a new one.');
  const kept = search.slice(1).split('&');
  const query = kept.filter((pair) => !new URLSearchParams(pair).has(LINK_PARAMETER)).join('&');
  const headers = new Headers({
    location: `https://${host}${pathname}${query && `?${query}`}`,
    'cache-control': 'no-store',
  });
  if (seconds > 0)
    headers.set('set-cookie', `${LINK_COOKIE}=${token}; Max-Age=${seconds}; Path=/; Secure; HttpOnly; SameSite=Lax`);
  return new Response(null, { status: 307, headers });
}

/** All applications are one site to a browser, so SameSite does not keep another cluster's page from using the cookie. */
function isFromOtherCluster({ config, request: { headers }, label }: Visit): boolean {
  const origin = headers.get('origin');
  if (origin === null || headers.get('sec-fetch-site') === 'same-origin') return false;
  const sender = labelBelow(URL.parse(origin)?.host ?? '', config.ingressDomain);
  return clusterIdIn(sender ?? '') !== clusterIdIn(label);
}

/** Throws the same page whether or not the name is in use. */
export async function requireLink(visit: Visit): Promise<void> {
  const cookies = (visit.request.headers.get('cookie') ?? '').split(';').map((each) => each.trim());
  const token = cookies.find((each) => each.startsWith(`${LINK_COOKIE}=`))?.slice(LINK_COOKIE.length + 1);
  if (token === undefined || (await secondsLeft(visit, token)) === 0)
    throw new Page(403, 'This application is private. Open it with a link from "gunwale cluster link" or the console.');
  if (isFromOtherCluster(visit))
    throw new Page(403, 'This application is private, and refuses requests of other sites.');
}
