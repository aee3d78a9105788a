import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage, RequestListener } from 'node:http';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { gunzipSync, gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { CLUSTERS_PATH } from '../../src/apiserver/tenants/cluster-resource.ts';
import { USAGE_PATH, type UsageList } from '../../src/apiserver/tenants/usage.ts';
import type { KubeObject } from '../../src/machinery/api/object.ts';
import { INGRESS_LINKS_PATH, type IngressLinks, ingressUrls } from '../../src/machinery/meta/ingress.ts';
import { MAX_CALLS } from '../../src/protocol/services/tunnel.ts';
import { buildCommand, gunwale, mockServer, register, startAgent } from '../support/agents.ts';
import {
  backend,
  createIngress,
  createService,
  createSlice,
  type Echo,
  INGRESSES,
  POD_ADDRESS,
  sha256,
  startPod,
  urlsOf,
  Visitor,
} from '../support/ingress.ts';
import { type Rig, startRig } from './rig/rig.ts';
import {
  clusterClient,
  createCluster,
  deleteCluster,
  type RigCluster,
  systemOf,
  updateCluster,
} from './rig/support/tenants.ts';

const MB = 1 << 20;
/** The most that Linux buffers for one TCP connection by default. A response crosses four. */
const HOP_MB = 36;
const SOON = { timeout: 20_000, interval: 200 };
const UNKNOWN = '404 No Ingress is served at this address.';
const PRIVATE = /^403 This application is private/;

const resources = new AsyncDisposableStack();
const payload = randomBytes(8 * MB);
const flood = { written: 0, open: 0 };
let rig: Rig;
let visitor: Visitor;
let [shop, team] = [] as unknown as [RigCluster, RigCluster];
let [web, secret] = [] as unknown as [Awaited<ReturnType<typeof startPod>>, Awaited<ReturnType<typeof startPod>>];
let [webUrl, secretUrl] = ['', ''];
let second: Awaited<ReturnType<typeof joinNode>>;

const handlers: Record<string, RequestListener> = {
  '/large': (_, response) => response.writeHead(200, { 'content-length': payload.length }).end(payload),
  '/gzip': (_, response) => response.writeHead(200, { 'content-encoding': 'gzip' }).end(gzipSync('packed')),
  '/gzip-upper': (_, response) => response.writeHead(200, { 'content-encoding': 'GZIP' }).end(gzipSync('packed')),
  '/gzip-empty': (_, response) => response.writeHead(200, { 'content-encoding': 'gzip', 'content-length': 0 }).end(),
  '/duplex': (request, response) => request.pipe(response.writeHead(200)),
  '/reject': (_, response) => response.writeHead(413).end('too large'),
  '/stall': () => undefined,
  '/crash': (request) => request.resume().on('end', () => request.socket.destroy()),
  '/quiet': (_, response) => {
    flood.open++;
    response.on('close', () => flood.open--).write('quiet');
  },
  '/endless': (_, response) => {
    const write = () => {
      do flood.written += 65_536;
      while (response.write(payload.subarray(0, 65_536)));
    };
    response.on('drain', write);
    write();
  },
  '/respond': (request, response) => response.writeHead(302, JSON.parse(String(request.headers.wanted))).end(),
};

async function joinNode(cluster: RigCluster, name: string) {
  const { stdout } = await gunwale(rig, 'node', 'token', cluster.name);
  const command = [...stdout.trim().split(' ').slice(1), '--node-name', name];
  const agent = await startAgent(resources, command);
  const ca = readFileSync(join(agent.dir, 'ca.crt'));
  const kubelet = await mockServer(resources, { ca }, (_, response) => response.end(`log of ${name}`));
  await register(cluster, agent, name, kubelet.port);
  return { ...agent, command };
}

const echo = async (...args: Parameters<Visitor['visit']>): Promise<Echo> => (await visitor.visit(...args)).json();
const respond = (wanted: object, url = webUrl) =>
  visitor.visit(`${url}respond`, { headers: { wanted: JSON.stringify(wanted) } });
const serving = (name: string, service = name) => createIngress(shop, name, { defaultBackend: backend(service) });
const linkOf = (body: object, client: Pick<RigCluster, 'json'> = team) =>
  client.json<IngressLinks>(INGRESS_LINKS_PATH, { body: { namespace: 'default', name: 'secret', ...body } });

async function cookieFrom({ links }: IngressLinks): Promise<{ cookie: string }> {
  const { headers } = await visitor.visit(links[0]!.url);
  return { cookie: headers['set-cookie']![0]!.split(';')[0]! };
}

/** An isolate sees a change within two seconds. */
const inForce = () => sleep(2_100);

/** The value once it has stopped changing. */
async function settled(read: () => number): Promise<number> {
  for (let before = -1; ; await sleep(500)) {
    if (read() === before) return before;
    before = read();
  }
}

beforeAll(async () => {
  buildCommand();
  rig = resources.adopt(await startRig({ rtt: 20, ingressDomain: 'ingress.localhost' }), (started) => started.stop());
  visitor = new Visitor(rig.ca);
  [shop, team] = await Promise.all([
    createCluster(rig, 'shop', { settings: { ingress: 'public' } }),
    createCluster(rig, 'team', { settings: { ingress: 'private' } }),
  ]);
  [, second] = await Promise.all([joinNode(shop, 'one'), joinNode(shop, 'two'), joinNode(team, 'one')]);
  web = await startPod(resources, shop, { name: 'web', node: 'one', handlers });
  secret = await startPod(resources, team, { name: 'secret', node: 'one', handlers });
  const rules = [
    { host: 'shop.example.com', http: { paths: [{ path: '/', pathType: 'Prefix', backend: backend('web') }] } },
  ];
  [webUrl] = await createIngress(shop, 'web', { rules });
  [secretUrl] = await createIngress(team, 'secret', { defaultBackend: backend('secret', 'http') });
});
afterAll(() => resources.disposeAsync());

describe('a request', () => {
  test('reaches the pod with the generated host, and with forwarding headers that the visitor cannot set', async () => {
    const { host, port } = new URL(webUrl);
    expect(host).toMatch(/^web-[a-z0-9]{12}-[a-z0-9]{25}\.ingress\.localhost:\d+$/);
    const headers = {
      'x-forwarded-for': '192.0.2.9',
      'x-forwarded-host': 'evil.example',
      forwarded: 'for=192.0.2.9',
      authorization: 'Bearer of-the-application',
      cookie: 'a=1; CF_Authorization=of-the-gateway; b=2',
    };
    const seen = await echo(`${webUrl}a%2Fb/?q=%20;x&q`, { headers });
    expect(seen).toMatchObject({ pod: 'web', method: 'GET', url: '/a%2Fb/?q=%20;x&q' });
    expect(seen.headers).toMatchObject({
      host,
      'x-forwarded-for': '127.0.0.1',
      'x-forwarded-host': host,
      'x-forwarded-port': port,
      'x-forwarded-proto': 'https',
      authorization: 'Bearer of-the-application',
      cookie: 'a=1; b=2',
    });
    expect(Object.keys(seen.headers).filter((name) => /egress|tunnel|gunwale|^forwarded/.test(name))).toEqual([]);
  });

  test.each(['/api/v1/secrets', '/version', '/console/', '/clusters/shop/api', '/gunwale/v1/code-version'])(
    "for %s is the application's",
    async (path) => {
      const headers = { authorization: `Bearer ${shop.token}` };
      expect(await echo(webUrl, { path, headers })).toMatchObject({ pod: 'web', url: path });
      expect(await visitor.page(webUrl.replace('web-', 'other-'), { path, headers })).toBe(UNKNOWN);
      expect(await visitor.page(webUrl.replace(/web-[^.]*/, 'shop'), { path, headers })).toBe(UNKNOWN);
    },
  );

  test.each([
    ['POST', 0],
    ['POST', 1000],
    ['PUT', 8 * MB],
    ['PATCH', 100_000],
    ['DELETE', 10],
    ['GET', 10],
  ])('%s keeps its body of %d bytes and its length', async (method, length) => {
    const body = payload.subarray(0, length);
    const seen = await echo(webUrl, { method, body, headers: { 'content-length': String(length) } });
    expect(seen).toMatchObject({ method, sha256: sha256(body), headers: { 'content-length': String(length) } });
  });

  test('and its response stream at the same time', async () => {
    const outgoing = visitor.open(`${webUrl}duplex`, { method: 'POST' });
    outgoing.write('first');
    const [response] = (await once(outgoing, 'response')) as [IncomingMessage];
    expect(String(await once(response, 'data'))).toBe('first');
    outgoing.end('second');
    expect(String(await once(response, 'data'))).toBe('second');
  });

  test('that the pod rejects before the upload ends gets that response', async () => {
    const outgoing = visitor.open(`${webUrl}reject`, { method: 'POST' });
    onTestFinished(() => void outgoing.destroy());
    outgoing.write(payload.subarray(0, 100_000));
    expect(await visitor.responseTo(outgoing)).toMatchObject({ status: 413, text: 'too large' });
  });

  test('that may have been acted on is not repeated', async () => {
    const before = web.requests.length;
    expect(await visitor.page(`${webUrl}crash`, { method: 'POST', body: 'order' })).toBe(
      "502 The application's pod did not respond: EOF.",
    );
    expect(web.requests.length - before).toBe(1);
  });

  test('that makes the pod drop its connection arrives twice at most', async () => {
    await Promise.all([echo(webUrl), echo(webUrl), echo(webUrl)]);
    const before = web.requests.length;
    expect(await visitor.page(`${webUrl}crash`)).toBe("502 The application's pod did not respond: EOF.");
    expect(web.requests.length - before).toBe(2);
  });

  test('for a WebSocket keeps its query, cookies and subprotocol', async () => {
    const socket = visitor.webSocket(`${webUrl}chat?room=1`, ['v2.chat'], { cookie: 'a=1' });
    onTestFinished(() => socket.terminate());
    await once(socket, 'open');
    expect(socket.protocol).toBe('v2.chat');
    expect(web.requests.at(-1)).toMatchObject({ url: '/chat?room=1', headers: { cookie: 'a=1' } });
    socket.send(payload.subarray(0, 500_000));
    expect(sha256((await once(socket, 'message'))[0])).toBe(sha256(payload.subarray(0, 500_000)));
  });
});

describe('a response', () => {
  test('keeps its length, its compression and its status', async () => {
    const large = await visitor.visit(`${webUrl}large`);
    expect([large.headers['content-length'], sha256(large.bytes)]).toEqual([String(8 * MB), sha256(payload)]);
    const head = await visitor.visit(`${webUrl}large`, { method: 'HEAD' });
    expect([head.status, head.headers['content-length'], head.text]).toEqual([200, String(8 * MB), '']);
    const packed = await visitor.visit(`${webUrl}gzip`, { headers: { 'accept-encoding': 'gzip' } });
    expect(gunzipSync(packed.bytes).toString()).toBe('packed');
    const plain = await visitor.visit(`${webUrl}gzip`);
    expect([plain.headers['content-encoding'], plain.text]).toEqual([undefined, 'packed']);
    // What the runtime cannot decode keeps its header.
    expect((await visitor.visit(`${webUrl}gzip-upper`)).headers['content-encoding']).toBe('GZIP');
    expect(await visitor.visit(`${webUrl}gzip-empty`)).toMatchObject({ status: 200, text: '' });
    expect((await echo(webUrl, { headers: { 'accept-encoding': 'zstd' } })).headers['accept-encoding']).toBe('zstd');
    expect((await echo(webUrl)).headers['accept-encoding']).toBeUndefined();
    expect(large.headers['content-security-policy']).toBeUndefined();
  });

  test('sets cookies for its own host only', async () => {
    const cookies = [
      'a=1; Domain=ingress.localhost; Path=/',
      'b=2;DOMAIN =.localhost;Expires=Wed, 21 Oct 2099 07:28:00 GMT',
    ];
    const wanted = { 'set-cookie': [...cookies, '__Host-gunwale-link=x'], 'clear-site-data': '"cookies"' };
    const { headers } = await respond(wanted);
    expect(headers['set-cookie']).toEqual(['a=1; Path=/', 'b=2;Expires=Wed, 21 Oct 2099 07:28:00 GMT']);
    expect([headers['clear-site-data'], headers['origin-agent-cluster']]).toEqual([undefined, '?1']);
  });

  test("redirects within the generated name, also if it names the chart's host", async () => {
    const locationFor = async (location: string) => (await respond({ location })).headers.location;
    expect(await locationFor('/next')).toBe('/next');
    expect(await locationFor('https://login.example.com/?a')).toBe('https://login.example.com/?a');
    expect(await locationFor('https://shop.example.com/next?a#b')).toBe(`${webUrl}next?a#b`);
    expect(await locationFor(`http://${new URL(webUrl).hostname}:8080/dir/`)).toBe(`${webUrl}dir/`);
  });

  test('that is not read holds the pod back, and so does an upload the visitor', async () => {
    const download = visitor.open(`${webUrl}endless`).end();
    const upload = visitor.open(`${webUrl}stall`, { method: 'POST' });
    onTestFinished(() => {
      for (const each of [download, upload, ...web.requests.filter(({ url }) => url === '/stall')]) each.destroy();
    });
    await once(download, 'response');
    let sent = 0;
    const write = () => {
      do sent += 65_536;
      while (upload.write(payload.subarray(0, 65_536)));
    };
    upload.on('drain', write);
    write();
    expect(await settled(() => flood.written)).toBeLessThan(4 * HOP_MB * MB);
    expect(await settled(() => sent)).toBeLessThan(4 * HOP_MB * MB);
    expect(Math.max(...Object.values(await rig.liveMemory()))).toBeLessThan(64 * MB);
  });
});

describe('endpoints', () => {
  test('get requests only while they are ready, on any node', async () => {
    const [a] = await Promise.all([
      startPod(resources, shop, { name: 'spread', node: 'one' }),
      startPod(resources, shop, { name: 'spread-b', service: 'spread', node: 'two' }),
      startPod(resources, shop, { name: 'spread-c', service: 'spread', node: 'two', ready: false }),
    ]);
    const [url] = await serving('spread');
    const podsOf = async () => {
      const seen = await Promise.all(Array.from({ length: 30 }, () => echo(url)));
      return [...new Set(seen.map(({ pod }) => pod))].sort();
    };
    expect(await podsOf()).toEqual(['spread', 'spread-b']);
    await a.setReady(false);
    await inForce();
    expect(await podsOf()).toEqual(['spread-b']);
  });

  test('that stop before the edge has heard of it lose no request, with or without a body', async () => {
    let pod = await startPod(resources, shop, { name: 'rolling', node: 'one' });
    const [url] = await serving('rolling');
    for (const [i, length] of [undefined, 100, MB].entries()) {
      const headers = { 'x-edge-isolate': '0' };
      await echo(url, { headers });
      const next = await startPod(resources, shop, {
        name: `rolling-${i}`,
        service: 'rolling',
        node: 'two',
        ready: false,
      });
      await once(pod.server.close(), 'close');
      const body = length === undefined ? undefined : payload.subarray(0, length);
      const [seen] = await Promise.all([
        echo(url, { headers, ...(body && { method: 'POST', body }) }),
        next.setReady(true),
      ]);
      expect(seen).toMatchObject({ pod: `rolling-${i}`, sha256: sha256(body ?? Buffer.alloc(0)) });
      expect(next.requests).toHaveLength(1);
      await pod.setReady(false);
      pod = next;
    }
  });

  test('that are not pods of the namespace are never dialled', async () => {
    const before = secret.requests.length;
    await createService(shop, 'forged');
    const targetRef = { kind: 'Pod', namespace: 'default', name: 'one' };
    const endpoints = [
      { addresses: [POD_ADDRESS], nodeName: 'one' },
      { addresses: [POD_ADDRESS], targetRef },
    ];
    await createSlice(shop, 'forged', 'forged', secret.port, endpoints);
    await createService(shop, 'external', { type: 'ExternalName', externalName: 'localhost' });
    expect(await visitor.page((await serving('forged'))[0])).toBe('503 The Service "forged" has no ready pod.');
    expect(await visitor.page((await serving('external'))[0])).toMatch(/^503 .* has the type ExternalName/);
    expect(secret.requests).toHaveLength(before);
  });
});

describe('a short page', () => {
  test('names a missing Service, port or rule', async () => {
    const paths = [
      { path: '/a', pathType: 'Prefix', backend: backend('absent') },
      { path: '/b', pathType: 'Prefix', backend: backend('web', 81) },
    ];
    const [url] = await createIngress(shop, 'missing', { rules: [{ http: { paths } }] });
    expect(await visitor.page(`${url}a`)).toBe('503 The Service "absent" does not exist.');
    expect(await visitor.page(`${url}b`)).toBe('503 The Service "web" has no TCP port 81.');
    expect(await visitor.page(`${url}c`)).toBe('404 No rule of the Ingress matches this path.');
    expect(await visitor.page(url, { path: '/c/%2e%2e/a' })).toMatch(/"absent"/);
    expect(await visitor.page(url, { path: '/c/..%2Fa' })).toMatch(/^400 /);
  });

  test('names a disconnected node, until it is back; pods elsewhere serve meanwhile', async () => {
    await startPod(resources, shop, { name: 'lonely', node: 'two' });
    const extra = await startPod(resources, shop, { name: 'web-b', service: 'web', node: 'two', handlers });
    onTestFinished(() => extra.setReady(false).then(inForce));
    const [url] = await serving('lonely');
    expect((await echo(url)).pod).toBe('lonely');
    await second.stop();
    const headers = { 'x-edge-isolate': '0' };
    const callsForPage = async () => {
      await rig.resetCounts();
      expect(await visitor.page(url, { headers })).toBe(
        '503 The node "two", which runs this application, cannot be reached: its agent is not connected.',
      );
      return (await rig.trace({ kind: 'fetch', from: 'worker-0', to: /tunnel/ })).length;
    };
    // Only the first visitor waits for the agent to reconnect.
    expect(await callsForPage()).toBeGreaterThan(3);
    expect(await callsForPage()).toBe(3);
    const posts = Array.from({ length: 20 }, () => echo(webUrl, { method: 'POST', body: payload.subarray(0, 50_000) }));
    expect(new Set((await Promise.all(posts)).map(({ pod }) => pod))).toEqual(new Set(['web']));
    second = { ...second, ...(await startAgent(resources, second.command, second.dir)) };
    expect((await echo(url, { headers })).pod).toBe('lonely');
  });

  test('a request waits for an agent that takes seconds to return', async () => {
    const [url] = await urlsOf(shop, 'lonely');
    await second.stop();
    const waiting = echo(url!, { method: 'POST', body: 'order', headers: { 'x-edge-isolate': '0' } });
    await sleep(1_500);
    await startAgent(resources, second.command, second.dir);
    expect((await waiting).pod).toBe('lonely');
  });

  test('says that pods are simulated; a clone is private and has other names', async () => {
    const clone = await createCluster(rig, 'copy', { from: 'shop', settings: { simulatedNodes: 1 } });
    const [url] = await urlsOf(clone, 'web');
    expect(new URL(url!).host.slice(4)).not.toContain(new URL(webUrl).host.slice(17, 42));
    expect(await visitor.page(url!)).toMatch(PRIVATE);
    const template = { metadata: { labels: { app: 'sim' } }, spec: { containers: [{ name: 'main', image: 'none' }] } };
    await clone.json('/apis/apps/v1/namespaces/default/deployments', {
      body: { metadata: { name: 'sim' }, spec: { selector: { matchLabels: { app: 'sim' } }, template } },
    });
    await createService(clone, 'sim', { selector: { app: 'sim' } });
    const [simulated] = await createIngress(clone, 'sim', { defaultBackend: backend('sim') });
    const headers = await cookieFrom(await linkOf({ name: 'sim' }, clone));
    await expect
      .poll(() => visitor.page(simulated, { headers }), SOON)
      .toBe('503 The pods of the Service "sim" are simulated: no container runs in them.');
    await deleteCluster(rig, 'copy');
    await expect.poll(() => visitor.page(simulated, { headers }), SOON).toBe(UNKNOWN);
  });
});

describe('a private Ingress', () => {
  test('opens with a link, which the pod never sees', async () => {
    expect(await visitor.page(secretUrl)).toMatch(PRIVATE);
    expect(await visitor.page(secretUrl, { headers: { authorization: `Bearer ${team.token}` } })).toMatch(PRIVATE);
    expect(secret.requests).toEqual([]);
    const { links } = await linkOf({ expirationSeconds: 600 });
    const link = links[0]!.url.replace('/?', '/deep?a=%20&');
    const opened = await visitor.visit(link);
    expect([opened.status, opened.headers.location]).toEqual([307, `${secretUrl}deep?a=%20`]);
    const [set] = opened.headers['set-cookie']!;
    expect(set).toMatch(/^__Host-gunwale-link=[\w.-]+; Max-Age=(599|60[01]); Path=\/; Secure; HttpOnly; SameSite=Lax$/);
    const headers = { cookie: `a=1; ${set!.split(';')[0]}; b=2`, referer: link };
    const seen = await visitor.visit(secretUrl, { headers });
    expect(seen.json()).toMatchObject({ pod: 'secret', headers: { cookie: 'a=1; b=2' } });
    expect(seen.text).not.toContain('gunwale-link');
    const socket = visitor.webSocket(secretUrl, [], headers);
    await once(socket, 'open');
    socket.terminate();
    expect(JSON.stringify(secret.requests.map((each) => [each.url, each.headers]))).not.toContain('gunwale-link');
    await expect(once(visitor.webSocket(secretUrl), 'open')).rejects.toThrow('403');
  });

  test("refuses a link of another name or cluster, and other clusters' pages", async () => {
    const [other] = await createIngress(team, 'other', { defaultBackend: backend('secret') });
    const headers = await cookieFrom(await linkOf({}));
    expect(await visitor.page(other, { headers })).toMatch(PRIVATE);
    expect(await visitor.page(secretUrl, { headers: await cookieFrom(await linkOf({ name: 'web' }, shop)) })).toMatch(
      PRIVATE,
    );
    const from = async (origin: string) => (await visitor.visit(secretUrl, { headers: { ...headers, origin } })).status;
    const origins = [secretUrl, other, webUrl].map((url) => new URL(url).origin);
    expect(await Promise.all([...origins, 'null'].map(from))).toEqual([200, 200, 403, 403]);
  });

  test('refuses a link that has expired', async () => {
    const made = await linkOf({ expirationSeconds: 2 });
    const headers = await cookieFrom(made);
    await sleep(Date.parse(made.expiresAt) - Date.now() + 100);
    expect(await visitor.page(secretUrl, { headers })).toMatch(PRIVATE);
    expect(await visitor.page(made.links[0]!.url)).toMatch(/^403 This link has expired/);
  });

  test("needs permission in its namespace for a link, which ends with its maker's credential", async () => {
    const { token } = await systemOf(rig).json<{ token: string }>(`${CLUSTERS_PATH}/team/kubeconfig`, {
      body: { user: 'ann', expirationSeconds: 3600 },
    });
    const ann = clusterClient(rig, 'team', token);
    const grant = (name: string) =>
      team.json('/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings', {
        body: { metadata: { name }, roleRef: { kind: 'ClusterRole', name }, subjects: [{ kind: 'User', name: 'ann' }] },
      });
    await grant('view');
    await expect(linkOf({}, ann)).rejects.toThrow(/403 .*services\/proxy/);
    await expect(linkOf({}, clusterClient(rig, 'team', null))).rejects.toThrow(/: 403 /);
    await grant('edit');
    await expect(linkOf({ namespace: 'kube-system' }, ann)).rejects.toThrow(/: 403 /);
    await expect(linkOf({ name: 'absent' }, ann)).rejects.toThrow(/: 404 /);
    await expect(linkOf({ expirationSeconds: 1e9 }, ann)).rejects.toThrow(/400 .*expirationSeconds/);
    const made = await linkOf({}, ann);
    expect(Date.parse(made.expiresAt) - Date.now()).toBeLessThan(3_602_000);
    const headers = await cookieFrom(made);
    expect((await echo(secretUrl, { headers })).pod).toBe('secret');
    expect((await gunwale(rig, 'cluster', 'revoke', 'team', '--user', 'ann')).code).toBe(0);
    await inForce();
    expect(await visitor.page(secretUrl, { headers })).toMatch(PRIVATE);
  });
});

describe('cost', () => {
  /** Calls to any of a cluster's objects. A passive read's operation begins with `peek`. */
  const callsTo = async ({ uid }: RigCluster) =>
    rig.trace({ to: new RegExp(`^${uid}/`), kind: /^(rpc|fetch|call|upgrade)$/ });

  test('warm requests make one call each, beside passive reads that do not grow with them', async () => {
    const headers = { 'x-edge-isolate': '0' };
    await echo(webUrl, { headers });
    await sleep(4_000);
    await rig.resetCounts();
    const started = Date.now();
    for (let i = 0; i < 50; i++) await echo(webUrl, { headers });
    const seconds = Math.ceil((Date.now() - started) / 1000);
    const calls = await callsTo(shop);
    const reads = calls.filter(({ to }) => to.includes('/main/')).map(({ operation }) => operation);
    expect(calls.filter(({ to }) => to.endsWith('-applications'))).toHaveLength(50);
    expect(reads.filter((operation) => !operation.startsWith('peek'))).toEqual([]);
    // The head, the body and the end of each response. Cloudflare bills 20 as one request.
    const tunnels = Object.entries(await rig.objectUsage()).filter(([name]) => name.endsWith('-applications'));
    expect(tunnels.reduce((sum, [, { objectMessages }]) => sum + objectMessages, 0)).toBe(3 * 50);
    expect(reads.length).toBeGreaterThan(0);
    expect(reads.length).toBeLessThanOrEqual(2 * (seconds + 1) + 6);
  });

  test('a request after a pause waits for two passive reads', async () => {
    await sleep(4_000);
    await rig.resetCounts();
    await echo(webUrl, { headers: { 'x-edge-isolate': '0' } });
    const reads = (await callsTo(shop)).filter(({ to }) => to.includes('/main/'));
    // Twice a minute the first one goes to every replica, to confirm the leader.
    expect(reads.map(({ operation }) => operation).join()).toMatch(/^peekpolicy(,peekpolicy,peekpolicy)?,peeklists$/);
  });

  test('unknown hosts wake no cluster', async () => {
    await sleep(4_000);
    await rig.resetCounts();
    const random = (length: number) => randomBytes(length).toString('hex').slice(0, length);
    const labels = ['www', `a-${random(12)}-default`, `a-${random(12)}-${random(25)}`];
    const guesses = Array.from({ length: 10 }, () => webUrl.replace(/web-\w{12}/, `web-${random(12)}`));
    const pages = [...labels.map((label) => webUrl.replace(/web-[^.]*/, label)), ...guesses].map((url) =>
      visitor.page(url),
    );
    expect(new Set(await Promise.all(pages))).toEqual(new Set([UNKNOWN]));
    const calls = await rig.trace({ to: /\/main\/\d+$/, kind: /^(rpc|fetch|call|upgrade)$/ });
    expect(calls.length).toBeGreaterThan(0);
    expect(calls.filter(({ operation }) => !operation.startsWith('peek'))).toEqual([]);
  });

  test('requests count in usage', async () => {
    const counted = async () =>
      (await systemOf(rig).json<UsageList>(USAGE_PATH)).items.find(({ name }) => name === 'shop')!.requests;
    // More than all other requests of this file together.
    const [before, count] = [await counted(), 1_000];
    for (let sent = 0; sent < count; sent += 50) await Promise.all(Array.from({ length: 50 }, () => echo(webUrl)));
    await expect.poll(counted, { timeout: 120_000, interval: 2_000 }).toBeGreaterThanOrEqual(before + count);
  }, 180_000);
});

describe('under strain', () => {
  test('an Ingress that is full of visitors leaves room for logs and for other Ingresses', async () => {
    const streams = Array.from({ length: MAX_CALLS }, () => visitor.open(`${webUrl}quiet`).end());
    onTestFinished(() => streams.forEach((each) => void each.destroy()));
    await Promise.all(streams.map((each) => once(each, 'response')));
    expect(flood.open).toBe(MAX_CALLS);
    expect(await visitor.page(webUrl)).toBe('503 This Ingress has too many requests in progress on the node "one".');
    const [neighbor] = await serving('neighbor', 'web');
    expect((await echo(neighbor)).pod).toBe('web');
    expect(await (await shop.fetch('/api/v1/namespaces/default/pods/one/log')).text()).toBe('log of one');
    for (const each of streams) each.destroy();
    await expect.poll(() => flood.open, SOON).toBe(0);
    expect((await echo(webUrl)).pod).toBe('web');
  });

  test('an application tunnel that cannot be reached leaves the other tunnel alone', async () => {
    const tunnels = () => rig.objects().filter(({ name }) => name.startsWith(`${shop.uid}/tunnel/`));
    const before = tunnels();
    const own = before.filter(({ name }) => name.endsWith('-applications'));
    await Promise.all(own.map(({ name }) => rig.restart(name)));
    await rig.configure({ faults: own.map(({ name }) => ({ kind: 'overloaded', to: name })) });
    onTestFinished(() => rig.configure({ faults: [] }));
    expect(await visitor.page(webUrl)).toMatch(/^503 The node "one"/);
    expect(await (await shop.fetch('/api/v1/namespaces/default/pods/one/log')).text()).toBe('log of one');
    await rig.configure({ faults: [] });
    expect((await echo(webUrl)).pod).toBe('web');
    expect(tunnels()).toEqual(before);
  });

  test('the rate limit is not that of the API', async () => {
    await updateCluster(rig, 'shop', { limits: { ingressRequestsPerSecond: 2 } });
    onTestFinished(() => updateCluster(rig, 'shop', { limits: null }).then(inForce));
    await inForce();
    const headers = { 'x-edge-isolate': '0' };
    const responses = await Promise.all(Array.from({ length: 40 }, () => visitor.visit(webUrl, { headers })));
    const limited = responses.filter(({ status }) => status === 429);
    expect(limited.length).toBeGreaterThan(20);
    expect(responses.filter(({ status }) => status === 200).length).toBe(40 - limited.length);
    expect(limited.length).toBeLessThanOrEqual(36);
    expect(limited[0]!.headers['retry-after']).toBe('1');
    expect((await shop.fetch('/api/v1/namespaces', { isolate: 0 })).status).toBe(200);
  });

  test('a warm isolate serves while no replica responds', async () => {
    const headers = { 'x-edge-isolate': '0' };
    await echo(webUrl, { headers });
    await rig.configure({ faults: [1, 2, 3].map((id) => ({ kind: 'silent', to: `${shop.uid}/main/${id}` })) });
    onTestFinished(() => rig.configure({ faults: [] }));
    await inForce();
    for (let i = 0; i < 3; i++) expect((await echo(webUrl, { headers })).pod).toBe('web');
  });

  test('a request right after a deploy waits for the agent', async () => {
    await rig.redeploy();
    expect((await echo(webUrl, { method: 'POST', body: 'order' })).pod).toBe('web');
  });
});

describe('a cluster that stops serving', () => {
  const hosts = async () => ingressUrls(await shop.json<KubeObject>(`${INGRESSES}/web`));

  test('by a suspension ends its streams, and serves again under the same name', async () => {
    const [stream] = (await once(visitor.open(`${webUrl}quiet`).end(), 'response')) as [IncomingMessage];
    const socket = visitor.webSocket(webUrl);
    await once(socket, 'open');
    const ended = Promise.allSettled([once(stream.resume(), 'close'), once(socket, 'close')]);
    await updateCluster(rig, 'shop', { suspended: true });
    await ended;
    await inForce();
    expect(await visitor.page(webUrl)).toBe('503 The cluster of this application is suspended.');
    await updateCluster(rig, 'shop', { suspended: false });
    await expect.poll(async () => (await visitor.visit(webUrl)).status, { ...SOON, timeout: 60_000 }).toBe(200);
  });

  test.each([
    [{ offline: true }, '503 The cluster of this application is offline.'],
    [{ offline: false, ingress: 'off' }, UNKNOWN],
  ])('by %j reaches no pod, and withdraws its names', async (settings, page) => {
    await updateCluster(rig, 'shop', { settings });
    await inForce();
    const before = web.requests.length;
    expect(await visitor.page(webUrl)).toBe(page);
    expect(web.requests).toHaveLength(before);
    await expect.poll(hosts, SOON).toEqual([]);
  });

  test('has its names again when it is switched on, and new ones under another domain', async () => {
    await updateCluster(rig, 'shop', { settings: { ingress: 'private' } });
    await expect.poll(hosts, SOON).toEqual([webUrl]);
    await rig.redeploy({ bindings: { ...rig.bindings, GUNWALE_INGRESS_DOMAIN: 'apps.example' } });
    await expect.poll(hosts, SOON).toEqual([webUrl.replace(/ingress\.localhost:\d+/, 'apps.example')]);
  });
});
