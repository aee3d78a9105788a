/**
 * Keeps other pages from using a visitor's link. All applications are one site to a browser, so it sends the link's cookie
 * with the requests of another namespace's or cluster's page too.
 */
import { labelBelow } from '../../machinery/meta/ingress.ts';
import { clusterIdIn, namespaceHashIn } from '../config/ingress-names.ts';
import type { ClientHeaders, ClientRequest } from '../request/client-request.ts';
import { Page } from './page.ts';
import type { Found } from './routes.ts';

const PREFLIGHT_SECONDS = 600;
/** They make a CDN keep a response whatever `Cache-Control` says. */
const SHARED_CACHING = ['cdn-cache-control', 'cloudflare-cdn-cache-control', 'surrogate-control', 'x-accel-expires'];

interface Addressed {
  request: ClientRequest;
  url: URL;
  label: string;
  config: { ingressDomain?: string | undefined };
  find(label?: string): Promise<Found | undefined>;
}

/** A navigation that the visitor sees, unlike that of a frame. */
export const isTopLevel = (headers: ClientHeaders): boolean => headers.get('sec-fetch-dest') === 'document';

/** The label of a page that the edge may have served. Another scheme or port is another server. */
export function labelOfPage({ url, config }: Pick<Addressed, 'url' | 'config'>, page: URL | null): string | undefined {
  return page?.protocol === 'https:' && page.port === url.port
    ? labelBelow(page.host, config.ingressDomain)
    : undefined;
}

/** Anyone can find a namespace with another's hash, so the hash only saves reads. The routes decide. */
async function isOfSameNamespace({ label, find }: Addressed, sender: string): Promise<boolean> {
  if (clusterIdIn(sender) === undefined || clusterIdIn(sender) !== clusterIdIn(label)) return false;
  if (namespaceHashIn(sender) !== namespaceHashIn(label)) return false;
  const own = await find();
  const other = own && (await find(sender));
  if (own === undefined || other?.routes.namespace !== own.routes.namespace) return false;
  // The pages of a shared Gateway may be those of other namespaces.
  return own.site.ingress === other.site.ingress || !(own.site.isShared || other.site.isShared);
}

async function isWelcome(visit: Addressed): Promise<boolean> {
  const { method, headers } = visit.request;
  const site = headers.get('sec-fetch-site');
  if (site === 'same-origin' || site === 'none') return true;
  if (isTopLevel(headers) && method === 'GET') return true;
  const page = URL.parse(headers.get('origin') ?? '') ?? URL.parse(headers.get('referer') ?? '');
  const sender = labelOfPage(visit, page);
  if (sender === visit.label) return true;
  // An identity provider returns by a form. It may run in another namespace, or be another site and hide its origin.
  if (sender !== undefined)
    return isTopLevel(headers) ? clusterIdIn(sender) === clusterIdIn(visit.label) : isOfSameNamespace(visit, sender);
  if (isTopLevel(headers)) return site === 'cross-site' || page !== null;
  return site === null && headers.get('origin') === null;
}

export async function requireWelcomeSender(visit: Addressed): Promise<void> {
  if (await isWelcome(visit)) return;
  throw new Page(
    403,
    'This application is private, and refuses requests of other sites and namespaces, or of pages that send no referrer.',
  );
}

/**
 * A preflight never has cookies, and anyone can forge one, so no pod may see it. The edge allows the request that follows,
 * which must have the link. Undefined for other requests, and for the pages of other namespaces.
 */
export async function answerPreflight(visit: Addressed): Promise<Response | undefined> {
  const { method, headers } = visit.request;
  const [origin, wanted] = [headers.get('origin'), headers.get('access-control-request-method')];
  if (method !== 'OPTIONS' || origin === null || wanted === null) return undefined;
  const sender = labelOfPage(visit, URL.parse(origin)) ?? '';
  // No browser sends one to its own origin, and a response would tell a stranger that the name is in use.
  if (sender === visit.label || !(await isOfSameNamespace(visit, sender))) return undefined;
  const allowed = {
    'access-control-allow-origin': origin,
    'access-control-allow-credentials': 'true',
    'access-control-allow-methods': wanted,
    'access-control-allow-headers': headers.get('access-control-request-headers') ?? '',
    'access-control-max-age': String(PREFLIGHT_SECONDS),
  };
  return new Response(null, { status: 204, headers: allowed });
}

/** Keeps a response out of shared caches, and keeps the browser's cache from giving it to another cluster's page. */
export function markPrivate(headers: Headers, { headers: sent }: ClientRequest): void {
  const directives = headers.get('cache-control')?.match(/(?:[^,"]|"[^"]*")+/g) ?? [];
  const kept = directives.map((one) => one.trim()).filter((one) => !/^(?:public|private|s-maxage)\b|^$/i.test(one));
  headers.set('cache-control', ['private', ...kept].join(', '));
  for (const name of SHARED_CACHING) headers.delete(name);
  const isFromOtherHost = ['same-site', 'cross-site'].includes(sent.get('sec-fetch-site') ?? '');
  if (!isFromOtherHost || headers.get('cross-origin-resource-policy') !== 'same-origin')
    headers.set('cross-origin-resource-policy', isFromOtherHost ? 'same-site' : 'same-origin');
  headers.append('vary', isFromOtherHost ? 'Sec-Fetch-Site, Origin, Referer' : 'Sec-Fetch-Site');
}

/** A page that hid its origin from the application's other hosts would count as another cluster's. Paths stay hidden. */
export function revealOrigin(headers: Headers): void {
  const policy = (headers.get('referrer-policy') ?? '').split(',').at(-1)!.trim().toLowerCase();
  if (policy === 'no-referrer') headers.set('referrer-policy', 'strict-origin');
  if (policy === 'same-origin') headers.set('referrer-policy', 'strict-origin-when-cross-origin');
}
