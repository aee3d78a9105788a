/**
 * By default a page's `fetch`, fonts and modules send no cookies to another host, so they would lack the link. Nothing else
 * in such a request tells it from a stranger's. A service worker therefore sends it with cookies and a mark, and for a
 * marked request the edge keeps the application's own cookies out of both directions.
 */
import { REDIRECTS } from '../../util/redirects.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { ANONYMOUS_HEADER } from './headers.ts';

/** A query, so that it takes no path from the application. */
export const WORKER_TARGET = '/?gunwale-service-worker';
const INSTALL_MS = 3_000;

/**
 * It changes only requests to hosts with the same hash of the namespace, and the same cluster. That grants
 * nothing: the mark makes the browser send a preflight, for which the edge compares the namespaces themselves.
 */
const WORKER = String.raw`const scopeOf = (url) => /-(\w{4})\w{8}(-\w+\..*)$/.exec(new URL(url).origin)?.slice(1).join();
addEventListener('fetch', (event) => {
  const { request } = event;
  const isOwnOrigin = new URL(request.url).origin === location.origin;
  const hasCookies = request.credentials === 'include' || (request.credentials === 'same-origin' && isOwnOrigin);
  if (hasCookies || request.mode !== 'cors' || scopeOf(request.url) !== scopeOf(location.href)) return;
  const { referrer, referrerPolicy } = request;
  const headers = [...request.headers, ['${ANONYMOUS_HEADER}', '?1']];
  event.respondWith(fetch(new Request(request, { credentials: 'include', headers, referrer, referrerPolicy })).then(restore));
});
function restore(response) {
  const status = response.headers.get('${ANONYMOUS_HEADER}');
  return status ? Response.redirect(new URL(response.headers.get('location'), response.url), Number(status)) : response;
}
`;
const REMOVER = `addEventListener('install', () => skipWaiting());
addEventListener('activate', () => registration.unregister());
`;

/** It leaves an application's own service worker in place. The open frame holds back the load event until it moves on. */
const INSTALLER = `document.querySelector('iframe').contentDocument.open();
async function install() {
  const { serviceWorker } = navigator;
  if (!(await serviceWorker.getRegistration('/'))) await serviceWorker.register('${WORKER_TARGET}');
  await serviceWorker.ready;
}
const proceed = () => location.replace(document.querySelector('a').href + location.hash);
Promise.race([install(), new Promise((resolve) => setTimeout(resolve, ${INSTALL_MS}))]).then(proceed, proceed);`;

/** Browsers check the script at each visit, so it removes itself once the cluster is public. */
export const workerScript = (isPrivate: boolean): Response =>
  new Response(isPrivate ? WORKER : REMOVER, {
    headers: { 'content-type': 'text/javascript', 'cache-control': 'no-cache' },
  });

/** In place of a link's redirect to `location`. */
export function installerPage(location: string): Response {
  const href = location.replace(/["&<>]/g, (character) => `&#${character.charCodeAt(0)};`);
  const page = `<!doctype html><html lang="en"><title>Opening the application</title><link rel="icon" href="data:,">
<noscript><meta http-equiv="refresh" content="0; url=${href}"></noscript>
<a href="${href}">Open the application</a><iframe hidden></iframe><script>${INSTALLER}</script>`;
  return new Response(page, {
    headers: { 'content-type': 'text/html; charset=utf-8', 'referrer-policy': 'no-referrer' },
  });
}

/** The service worker would follow a redirect with the mark and cookies, so it gets one as data, and gives it to the page. */
function withoutRedirect(response: Response): Response {
  if (!REDIRECTS.includes(response.status) || !response.headers.has('location')) return response;
  const passed = new Response(response.body, { status: 200, headers: response.headers });
  passed.headers.set(ANONYMOUS_HEADER, String(response.status));
  passed.headers.set('access-control-expose-headers', `${ANONYMOUS_HEADER}, location`);
  passed.headers.set('cache-control', 'no-store');
  return passed;
}

/** Lets the service worker read, with cookies, just what the page could have read without. */
export function answerAnonymously(given: Response, request: ClientRequest): Response {
  const [response, origin] = [withoutRedirect(given), request.headers.get('origin')];
  const { headers } = response;
  headers.delete('set-cookie');
  headers.append('vary', ANONYMOUS_HEADER);
  if (origin === null || ![origin, '*'].includes(headers.get('access-control-allow-origin') ?? '')) return response;
  // With cookies, `*` is only a name.
  if (headers.get('access-control-expose-headers')?.includes('*'))
    headers.set('access-control-expose-headers', [...headers.keys()].join(', '));
  headers.set('access-control-allow-origin', origin);
  headers.set('access-control-allow-credentials', 'true');
  return response;
}
