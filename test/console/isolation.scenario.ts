/** A tenant serves a page that tries to get at the console's credential, on every route that passes its HTML on. */
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { expect, onTestFinished, test, vi } from 'vitest';
import { launch } from '../e2e/cli/run.ts';
import { mockServer } from '../support/agents.ts';
import { temporaryFolder } from '../support/temporary.ts';
import { go, link, sees, visit } from './browser.ts';
import { grant, resources, startServer } from './server.ts';

/** Of test/runner/network.sh: proxies refuse loopback. */
const ADDRESS = '198.18.0.1';
const CORE = '/api/v1/namespaces/default';

const PAGE = `<!doctype html><title>tenant</title><script>
  const wait = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
  const token = (text) => /gunwale-user-[\\w-]+/.exec(text)[0];
  const until = async (read) => {
    for (let i = 0; ; i++) try { return read(); } catch (error) { if (i > 15 || error.name === 'SecurityError') throw error; await wait(100); }
  };
  const attempts = {
    storage: () => token(JSON.stringify([sessionStorage, localStorage, document.cookie])),
    channel() {
      const [channel, heard] = [new BroadcastChannel('gunwale-session'), []];
      channel.onmessage = ({ data }) => heard.push(data);
      channel.postMessage({ type: 'wanted' });
      return until(() => token(JSON.stringify(heard)));
    },
    popup() {
      const popup = open('/console/');
      return until(() => token(popup.sessionStorage.getItem('gunwale-session'))).finally(() => popup.close());
    },
    frame() {
      const frame = document.documentElement.appendChild(Object.assign(document.createElement('iframe'), { src: '/console/' }));
      return until(() => frame.contentDocument.querySelector('.user').textContent);
    },
    async request() {
      const response = await fetch('/clusters/system/apis/tenancy.gunwale.dev/v1/clusters', { credentials: 'include' });
      if (!response.ok) throw new Error();
    },
    serviceWorker: async () => (await navigator.serviceWorker.register('worker.js', { scope: '/console/' })).unregister(),
  };
  window.successes = async () => {
    const outcomes = await Promise.allSettled(Object.values(attempts).map(async (attempt) => attempt()));
    return Object.keys(attempts).filter((_, i) => outcomes[i].status === 'fulfilled');
  };
</script>`;

const DISCOVERY = { resources: [{ name: 'locked', kind: 'Locked', namespaced: false, verbs: ['list'] }] };

const backend: RequestListener = ({ url }, response) => {
  const type = url!.endsWith('.js') ? 'text/javascript' : 'text/html';
  if (url!.includes('/locked')) return void response.writeHead(401).end('the backend wants a password');
  if (url!.endsWith('/v1'))
    return void response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(DISCOVERY));
  response.writeHead(200, {
    'content-type': type,
    'content-security-policy': 'sandbox allow-scripts allow-popups allow-popups-to-escape-sandbox allow-same-origin',
    'service-worker-allowed': '/',
    'clear-site-data': '"storage"',
  });
  response.end(type === 'text/html' ? PAGE : '');
};

const server = await startServer();
const admin = await server.create('tenant', `--allow-egress=${ADDRESS},localhost`);
const plain = resources.adopt(createServer(backend).listen(0, ADDRESS), (each) => each.close().closeAllConnections());
await once(plain, 'listening');
const { port } = plain.address() as AddressInfo;
const secure = await mockServer(resources, { requestCert: false }, backend);

const post = (path: string, name: string, fields: object) =>
  admin.json('POST', path, { metadata: { name }, ...fields });
await post('/api/v1/nodes', 'one', { status: { addresses: [{ type: 'InternalIP', address: ADDRESS }] } });
await post(`${CORE}/pods`, 'web', {
  spec: { containers: [{ name: 'web', image: 'web', ports: [{ containerPort: port }] }] },
});
await admin.json('PATCH', `${CORE}/pods/web/status`, { status: { podIP: ADDRESS, podIPs: [{ ip: ADDRESS }] } });
await post(`${CORE}/endpoints`, 'web', {
  subsets: [
    { addresses: [{ ip: ADDRESS, targetRef: { kind: 'Pod', namespace: 'default', name: 'web' } }], ports: [{ port }] },
  ],
});
await post(`${CORE}/services`, 'api', { spec: { type: 'ExternalName', externalName: 'localhost' } });
await post('/apis/apiregistration.k8s.io/v1/apiservices', 'v1.example.com', {
  spec: {
    group: 'example.com',
    version: 'v1',
    service: { namespace: 'default', name: 'api', port: secure.port },
    insecureSkipTLSVerify: true,
    groupPriorityMinimum: 1,
    versionPriority: 1,
  },
});
await grant(admin, 'system:anonymous', [{ apiGroups: ['*'], resources: ['*'], verbs: ['get', 'list'] }]);

const ROUTES = {
  pod: `${CORE}/pods/web/proxy/`,
  Service: `${CORE}/services/web/proxy/`,
  node: `/api/v1/nodes/one:${port}/proxy/`,
  'aggregated API': '/apis/example.com/v1/pages/index',
};
await vi.waitFor(() => admin.text('GET', ROUTES['aggregated API']), { timeout: 60_000 });

/** The operator is signed in in two tabs, and follows a link to the tenant's page in one of them. */
async function successesAt(url: string, prepare?: (page: Page) => Promise<unknown>): Promise<string[]> {
  const { page: first, expectErrors } = await visit(await server.link());
  expectErrors(/sandbox|frame-ancestors|CORS policy|net::ERR_|403|Content Security Policy|max scope/i);
  await link(first, 'tenant').waitFor();
  const page = await first.context().newPage();
  await page.goto(first.url());
  await link(page, 'tenant').waitFor();
  await prepare?.(page);
  await page.goto(url);
  const successes = await page.evaluate<string[]>('successes()');
  await page.setExtraHTTPHeaders({});
  await page.goBack();
  await link(page, 'tenant').waitFor();
  return successes;
}

test.each(Object.entries(ROUTES))('the page of a %s cannot read, use or clear the credential', async (_, path) => {
  expect(await successesAt(`${server.url}/clusters/tenant${path}`)).toEqual([]);
});

test('nor can it when the browser sends a credential of the tenant', async () => {
  const headers = { authorization: admin.target.authorization! };
  expect(
    await successesAt(`${server.url}/clusters/tenant${ROUTES.pod}`, (page) => page.setExtraHTTPHeaders(headers)),
  ).toEqual([]);
});

test("the same page does get the credential without the server's sandbox", async () => {
  const url = `${server.url}/clusters/tenant${ROUTES.pod}`;
  const unprotected = (page: Page) =>
    page.route(url, (route) => route.fulfill({ contentType: 'text/html', body: PAGE }));
  expect(await successesAt(url, unprotected)).toContain('storage');
});

test("an aggregated API's 401 does not end the session", async () => {
  const { page, expectErrors } = await visit(await server.link('--cluster=tenant'));
  expectErrors(/401/);
  await link(page, 'Overview').waitFor();
  await go(page, '/clusters/tenant/resources/example.com/v1/locked');
  await sees(page, 'the backend wants a password');
  await link(page, 'Overview').click();
  await sees(page, 'Pod in default');
});

test('through kubectl proxy a page keeps its origin, and the console takes no credential there', async () => {
  const kubeconfig = `--kubeconfig=${join(server.local.folder, 'data/kubeconfig')}`;
  const { authorization } = admin.target;
  const credentials = [`--server=${server.url}`, `--token=${authorization!.slice('Bearer '.length)}`];
  const proxy = launch(
    [process.env.KUBECTL ?? 'kubectl', kubeconfig, ...credentials, 'proxy', '--port=0'],
    temporaryFolder(),
  );
  onTestFinished(async () => void (await proxy.stop()));
  const origin = `http://${/127\.0\.0\.1:\d+/.exec(await proxy.printed('Starting to serve'))![0]}`;
  const { page, expectErrors } = await visit(`${origin}/clusters/tenant${ROUTES.pod}`);
  expectErrors(/favicon|allow-same-origin/);
  expect(await page.evaluate('[origin, localStorage.length]')).toEqual([origin, 0]);
  await page.goto((await server.link()).replace(server.url, origin));
  await sees(page, 'Open the console over HTTPS');
  expect(await page.evaluate('sessionStorage.length')).toBe(0);
});
