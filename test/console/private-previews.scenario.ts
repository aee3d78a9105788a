/** A private Ingress with two hosts, used as a browser application uses it. */
import { once } from 'node:events';
import type { RequestListener } from 'node:http';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { mockServer } from '../support/agents.ts';
import { backend, type Client, createIngress, type Echo, startPod, Visitor } from '../support/ingress.ts';
import { SERVERS, type Serving, startServing } from '../support/serving.ts';
import { sees, visit } from './browser.ts';

const html =
  (body: string, headers = {}): RequestListener =>
  (_, response) =>
    response.writeHead(200, { 'content-type': 'text/html', ...headers }).end(`<link rel=icon href=data:,>${body}`);

const handlers: Record<string, RequestListener> = {
  '/app/': html('<h1>The application</h1>', { 'set-cookie': 'session=1; SameSite=Lax; Secure' }),
  '/': html('<h1>Another cluster</h1>'),
  '/quiet': html('<h1>No referrer</h1>', { 'referrer-policy': 'no-referrer' }),
  '/app/login': (_, response) => response.writeHead(302, { location: 'http://api.example.com/whoami' }).end(),
  '/download': ({ headers }, response) =>
    response
      .writeHead(302, { 'access-control-allow-origin': '*', location: decodeURIComponent(headers.accept!) })
      .end(),
  '/app/manifest': (_, response) => response.end('{"name":"Shop"}'),
  '/orders': ({ headers: { origin = '', cookie } }, response) => {
    const cors = { 'access-control-allow-origin': origin, 'access-control-allow-credentials': 'true' };
    response.writeHead(200, { ...cors, 'set-cookie': 'api=1; Secure' }).end(`orders for ${cookie}`);
  },
  '/open': ({ headers: { cookie, authorization } }, response) => {
    const cors = { 'access-control-allow-origin': '*', 'access-control-expose-headers': '*', 'x-total': '7' };
    response.writeHead(200, { ...cors, 'set-cookie': 'unwanted=1; Secure' }).end(`${authorization} ${cookie}`);
  },
  '/script.js': (_, response) => {
    const headers = { 'access-control-allow-origin': '*', 'cache-control': 'public, max-age=3600' };
    response.writeHead(200, { ...headers, 'content-type': 'text/javascript' }).end('globalThis.loaded = true');
  },
};

const fetchIn = (page: Page, url: string, init: object = {}) =>
  page.evaluate<string>(`fetch('${url}', ${JSON.stringify(init)}).then((one) => one.text(), () => 'blocked')`);

const loads = (page: Page, src: string, type = '') =>
  page.evaluate<boolean>(`new Promise((resolve) => document.head.append(Object.assign(document.createElement('script'),
    { src: '${src}', type: '${type}', onload: () => resolve(true), onerror: () => resolve(false) })))`);

async function submit(page: Page, action: string): Promise<string> {
  await page.evaluate(`document.body.innerHTML = '<form method=post action="${action}"><button>Go</button></form>'`);
  await Promise.all([page.waitForURL(action), page.getByRole('button').click()]);
  return (await page.locator('pre').textContent())!;
}

describe.each(SERVERS)('on %s', (server) => {
  const resources = new AsyncDisposableStack();
  let serving: Serving;
  let team: Client;
  let pod: Awaited<ReturnType<typeof startPod>>;
  let [app, api, link, stranger, provider] = ['', '', '', '', ''];

  /** A page of the edge asks its own host for an icon. */
  const arrivedSince = (count: number) =>
    pod.requests.slice(count).flatMap(({ url }) => (url === '/favicon.ico' ? [] : url));

  async function open(): Promise<Page> {
    const { page, expectErrors } = await visit(link);
    expectErrors(/40[34]|CORS|ERR_FAILED|ERR_BLOCKED|WebSocket connection|network error|Failed to fetch/);
    expect(page.url()).toBe(`${app}app/`);
    await sees(page, 'The application');
    return page;
  }

  beforeAll(async () => {
    serving = await startServing(resources, server);
    const clusters = await Promise.all([
      serving.createCluster('team', 'private'),
      serving.createCluster('other', 'public'),
    ]);
    [team] = clusters;
    [pod] = await Promise.all([
      startPod(resources, team, { name: 'web', node: 'one', handlers }),
      startPod(resources, clusters[1], { name: 'web', node: 'one', handlers }),
    ]);
    const rule = (host: string, path: string) => ({
      host,
      http: { paths: [{ path, pathType: 'Prefix', backend: backend('web') }] },
    });
    const rules = [rule('app.example.com', '/app/'), rule('api.example.com', '/')];
    [app, api = ''] = await createIngress(team, 'web', { rules });
    [stranger] = await createIngress(clusters[1], 'web', { defaultBackend: backend('web') });
    [link = ''] = (await serving.run('cluster', 'link', 'team', 'web')).split('\n');
    const respond: RequestListener = (request, response) => (handlers[request.url!] ?? html(''))(request, response);
    provider = `https://localhost:${(await mockServer(resources, { requestCert: false }, respond)).port}/`;
  });
  afterAll(() => resources.disposeAsync());

  test('one link opens both hosts, for calls with credentials, scripts, WebSockets and redirects', async () => {
    const page = await open();
    const init = {
      method: 'POST',
      credentials: 'include',
      headers: { 'content-type': 'application/json' },
      body: '{}',
    };
    expect(await fetchIn(page, `${api}orders`, init)).toBe('orders for undefined');
    expect(await fetchIn(page, `${api}orders`, init)).toBe('orders for api=1');
    expect(await loads(page, `${api}script.js`)).toBe(true);
    await page.evaluate(
      `new Promise((onopen, onerror) => Object.assign(new WebSocket('${api}'), { onopen, onerror }))`,
    );
    await page.goto(`${app}app/login`);
    expect(page.url()).toBe(`${api}whoami`);
    expect(pod.requests.filter(({ method }) => method === 'OPTIONS')).toEqual([]);
    expect(JSON.stringify(pod.requests.map(({ url, headers }) => [url, headers]))).not.toContain('gunwale-');
  });

  test("calls without credentials arrive, and neither send nor set the application's cookies", async () => {
    const page = await open();
    await fetchIn(page, `${api}orders`, { credentials: 'include' });
    const init = { method: 'PUT', headers: { authorization: 'Bearer own' }, body: 'order' };
    expect(await fetchIn(page, `${api}open`, init)).toBe('Bearer own undefined');
    expect(await page.evaluate(`fetch('${api}open').then(({ headers }) => headers.get('x-total'))`)).toBe('7');
    expect(await fetchIn(page, `${api}orders`, { credentials: 'include' })).toBe('orders for api=1');
    expect(await loads(page, `${api}script.js`, 'module')).toBe(true);
    expect(await fetchIn(page, `${app}app/manifest`, { credentials: 'omit' })).toBe('{"name":"Shop"}');
    for (const host of [provider, api])
      expect(await fetchIn(page, `${api}download`, { headers: { accept: encodeURIComponent(`${host}open`) } })).toBe(
        'undefined undefined',
      );
    // As in public, the application has not allowed it.
    expect(await fetchIn(page, `${api}closed`)).toBe('blocked');
  });

  test.each(['', 'quiet'])(
    "a provider's page /%s returns by POST, without the application's Lax cookies",
    async (path) => {
      const page = await open();
      await page.goto(provider + path);
      const seen: Echo = JSON.parse(await submit(page, `${app}app/callback`));
      expect([seen.method, seen.headers.cookie]).toEqual(['POST', undefined]);
    },
  );

  test.each(['', 'quiet'])(
    "another cluster's page /%s gets nothing with the visitor's link, even from the cache",
    async (path) => {
      const page = await open();
      expect([await loads(page, `${api}script.js`), await loads(page, `${api}script.js`, 'module')]).toEqual([
        true,
        true,
      ]);
      await page.goto(stranger + path);
      const before = pod.requests.length;
      expect([await loads(page, `${api}script.js`), await loads(page, `${api}script.js`, 'module')]).toEqual([
        false,
        false,
      ]);
      for (const init of [{}, { method: 'DELETE' }, { headers: { 'gunwale-anonymous': '?1' } }])
        expect(await fetchIn(page, `${api}orders`, { credentials: 'include', ...init })).toBe('blocked');
      await page.evaluate(
        `new Promise((onload) => document.body.append(Object.assign(document.createElement('iframe'), { src: '${api}', onload })))`,
      );
      await page.evaluate(`new Promise((onerror) => Object.assign(new WebSocket('${api}'), { onerror }))`);
      for (const script of [`location='${api}framed'`, `document.forms[0].submit()`]) {
        const refused = page.waitForResponse(`${api}framed`);
        const source = `data:text/html,<form method=post action=${api}framed></form><script>${script}</script>`;
        await page.evaluate(
          `void document.body.append(Object.assign(document.createElement('iframe'), { src: "${source}" }))`,
        );
        expect((await refused).status()).toBe(403);
      }
      expect(await submit(page, `${api}orders`)).toContain('refuses requests of other sites');
      expect(arrivedSince(before)).toEqual([]);
    },
  );

  test('a host that asks for no referrer still returns to the other by POST', async () => {
    const page = await open();
    await page.goto(`${api}quiet`);
    expect(JSON.parse(await submit(page, `${app}app/callback`))).toMatchObject({
      method: 'POST',
      headers: { referer: api },
    });
  });

  test("another site's page can neither frame it nor load from it, and a stranger's form is refused", async () => {
    const page = await open();
    await page.goto(provider);
    const before = pod.requests.length;
    expect(await loads(page, `${api}script.js`)).toBe(false);
    await page.evaluate(
      `new Promise((onload) => document.body.append(Object.assign(document.createElement('iframe'), { src: '${api}', onload })))`,
    );
    await page.context().clearCookies();
    expect(await submit(page, `${app}app/callback`)).toContain('This application is private');
    const forged = {
      origin: new URL(app).origin,
      'access-control-request-method': 'GET',
      'sec-fetch-site': 'same-site',
    };
    const visitor = new Visitor(serving.ca);
    expect(await visitor.page(api, { method: 'OPTIONS', headers: forged })).toBe('204 ');
    expect(await visitor.page(api, { headers: { ...forged, 'gunwale-anonymous': '?1' } })).toMatch(/^403/);
    expect(arrivedSince(before)).toEqual([]);
  });

  test('other clients follow the link, or pass it as a header to every host', async () => {
    const visitor = new Visitor(serving.ca);
    const hops = [link];
    while (hops.at(-1)!.includes('?')) hops.push((await visitor.visit(hops.at(-1)!)).headers.location!);
    expect(hops.map((hop) => hop.split('?')[0])).toEqual([`${app}app/`, `${api}app/`, `${app}app/`]);
    const headers = {
      cookie: (await serving.run('cluster', 'link', 'team', 'web', '--header')).replace('Cookie: ', ''),
    };
    const script = await visitor.visit(`${api}script.js`, { headers });
    expect([script.status, script.headers['cache-control']]).toEqual([200, 'private, max-age=3600']);
    await once(
      resources.adopt(visitor.webSocket(`${app}app/`, [], headers), (socket) => socket.terminate()),
      'open',
    );
    expect(await visitor.page(`${link}/info/refs`)).toMatch(/^403 .*--header/);
  });
});
