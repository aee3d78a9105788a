/** The links that open a private Ingress. A link is a signed token, which the browser keeps in cookies of each host. */

import { createHash } from 'node:crypto';
import { jwtVerify, SignJWT } from 'jose';
import { LINK_COOKIE, LINK_PARAMETER } from '../../machinery/meta/ingress.ts';
import { serviceUnavailable } from '../../machinery/status/status.ts';
import type { Config } from '../config/index.ts';
import { originalUidOf } from '../config/original-uid.ts';
import type { PolicyBundle } from '../policy/bundle.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { cookieValues } from './cookies.ts';
import { RETURN_COOKIE } from './headers.ts';
import { Page } from './page.ts';
import { isTopLevel } from './private.ts';
import type { Found } from './routes.ts';
import { installerPage } from './service-worker.ts';
import { unescaped } from './target.ts';

/** While a link visits the other hosts of its Ingress: the label at which it began, and will end. */
const START_PARAMETER = `${LINK_PARAMETER}-start`;

/** For this long, a link's credential may be newer than the isolate's policy. */
const NEW_LINK_SECONDS = 10;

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

/** A link of 0.3.0 names no Ingress, and opens only the label that is its audience. */
export interface LinkClaims {
  /** The owner of the names. */
  ingress?: string;
  /** The uid, because a namespace's name can be used again. */
  namespace?: string | undefined;
  /** The id of the issued credential that the link is revoked with. */
  credential?: string | undefined;
  /** Its maker may reach the Services of all namespaces, as the names of a shared Gateway can. */
  wide?: true | undefined;
}

interface Grant extends LinkClaims {
  aud?: unknown;
  exp?: number;
  iat?: number;
}

export const signLink = (config: Config, label: string, claims: LinkClaims, expiresAt: Date): Promise<string> =>
  new SignJWT({ ...claims })
    .setProtectedHeader({ alg: 'HS256' })
    .setAudience(label)
    .setIssuedAt()
    .setExpirationTime(expiresAt)
    .sign(keyOf(config));

export interface Visit {
  config: Config;
  credentials: PolicyBundle['credentials'];
  /** From a read that begins now. */
  currentCredentials(): Promise<PolicyBundle['credentials']>;
  request: ClientRequest;
  url: URL;
  label: string;
  /** Reads storage, so a private cluster calls it only for a token that it has signed, or for a plausible preflight. */
  find(label?: string): Promise<Found | undefined>;
}

async function isRevoked({ credentials, currentCredentials }: Visit, { credential, iat = 0 }: Grant): Promise<boolean> {
  if (credential === undefined || credentials.has(credential)) return false;
  return Date.now() / 1000 > iat + NEW_LINK_SECONDS || !(await currentCredentials()).has(credential);
}

/** Undefined for a token that is not valid for this host. */
async function grantOf(visit: Visit, token: string): Promise<Grant | undefined> {
  const { config, label, find } = visit;
  const verifying = jwtVerify<LinkClaims>(token, keyOf(config), { algorithms: ['HS256'] });
  const grant: Grant | undefined = (await verifying.catch(() => undefined))?.payload;
  if (grant === undefined || (await isRevoked(visit, grant))) return undefined;
  const found = grant.ingress === undefined ? undefined : await find();
  if (found === undefined) return grant.aud === label ? grant : undefined;
  const { site, routes } = found;
  if (site.isShared && !grant.wide) return undefined;
  // Ingresses whose names begin alike can claim the same label.
  const isOwn =
    site.ingress === grant.ingress || [...(routes.labels.get(grant.ingress!)?.values() ?? [])].includes(label);
  return isOwn && routes.uid === grant.namespace ? grant : undefined;
}

/** The link visits each host of its Ingress, since only a host can set its cookie. Then it leaves the token behind. */
function nextUrl({ config, url, label }: Visit, token: string, labels: readonly string[]): string {
  const given = url.searchParams.get(START_PARAMETER) ?? '';
  const start = labels.includes(given) ? given : label;
  const tour = [start, ...labels.filter((one) => one !== start)];
  const next = labels.includes(label) ? tour[tour.indexOf(label) + 1] : undefined;
  const isOwn = (pair: string): boolean =>
    [LINK_PARAMETER, START_PARAMETER].includes(unescaped(pair.split('=', 1)[0]!));
  const kept = url.search
    .slice(1)
    .split('&')
    .filter((pair) => !isOwn(pair));
  const query = (next ? [...kept, `${LINK_PARAMETER}=${token}`, `${START_PARAMETER}=${start}`] : kept).join('&');
  const host = (next ?? start) === label ? url.host : `${next ?? start}.${config.ingressDomain}`;
  return `https://${host}${url.pathname}${query && `?${query}`}`;
}

function invalidLink(token: string): Page {
  // git appends its own path to the URL that it is given.
  const advice = token.includes('/')
    ? 'Pass it as a header, from "gunwale cluster link --header".'
    : 'Ask for a new one.';
  return new Page(403, `This link has expired or is not valid. ${advice}`);
}

/** Moves a link's token from the URL into cookies. Undefined if the URL is not a link. */
export async function openLink(visit: Visit): Promise<Response | undefined> {
  const { config, request, url } = visit;
  const token = url.search === '' ? null : url.searchParams.get(LINK_PARAMETER);
  if (token === null) return undefined;
  const grant = await grantOf(visit, token);
  if (grant === undefined && config.ingress === 'private') throw invalidLink(token);
  const { routes } = (grant?.ingress !== undefined && config.ingress === 'private' && (await visit.find())) || {};
  const location = nextUrl(visit, token, [...(routes?.labels.get(grant!.ingress!)?.values() ?? [])]);
  const response =
    routes?.hasSeveralNames && isTopLevel(request.headers) && request.method === 'GET'
      ? installerPage(location)
      : new Response(null, { status: 307, headers: { location } });
  response.headers.set('cache-control', 'no-store');
  if (grant === undefined) return response;
  const value = `${token}; Max-Age=${Math.ceil(grant.exp! - Date.now() / 1000)}; Path=/; Secure; HttpOnly`;
  response.headers.append('set-cookie', `${LINK_COOKIE}=${value}; SameSite=Lax`);
  response.headers.append('set-cookie', `${RETURN_COOKIE}=${value}; SameSite=None; Partitioned`);
  return response;
}

/** Throws the same page whether or not the name is in use. */
export async function requireLink(visit: Visit): Promise<void> {
  const { headers } = visit.request;
  const names = isTopLevel(headers) ? [LINK_COOKIE, RETURN_COOKIE] : [LINK_COOKIE];
  const [token] = names.flatMap((name) => cookieValues(headers.get('cookie'), name));
  if (token === undefined || (await grantOf(visit, token)) === undefined)
    throw new Page(403, 'This application is private. Open it with a link from "gunwale cluster link" or the console.');
}
