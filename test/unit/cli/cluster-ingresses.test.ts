/** `cluster check`, `cluster link` and `cluster hostname`, against a scripted server. */
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { Command } from 'commander';
import { expect, onTestFinished, test, vi } from 'vitest';
import { CLUSTERS_PATH } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { makeAuthority } from '../../../src/apiserver/tenants/pki.ts';
import { declareCheck } from '../../../src/cli/cluster/check.ts';
import { declareHostname } from '../../../src/cli/cluster/hostname.ts';
import { declareLink } from '../../../src/cli/cluster/link.ts';
import { parseServed } from '../../../src/cli/cluster/served.ts';
import { kubeconfig } from '../../../src/local/kubeconfig/kubeconfig.ts';
import { makeServer } from '../../../src/local/pki/certificates.ts';
import { ROUTE_REPORT_PATH } from '../../../src/machinery/meta/gateway.ts';
import { INGRESS_LINKS_PATH, INGRESS_NAMES_PATH } from '../../../src/machinery/meta/ingress.ts';
import { INGRESSES_PATH } from '../../../src/management/check/ingresses.ts';
import { listen } from '../../e2e/cli/run.ts';
import { temporaryFolder } from '../../support/temporary.ts';

const ca = await makeAuthority();
const tls = await makeServer(ca, ['127.0.0.1']);
const SHOP = `/clusters/system${CLUSTERS_PATH}/shop`;
const [LIST, LINKS] = [`/clusters/shop${INGRESSES_PATH}`, `/clusters/shop${INGRESS_LINKS_PATH}`];
const HOST = 'web-0123456789ab-default.apps.example';
const metadata = { namespace: 'default', name: 'web' };
const pending = { metadata, spec: { ingressClassName: 'gunwale' } };
const served = { ...pending, status: { loadBalancer: { ingress: [{ hostname: HOST }] } } };
const ISSUED = { [`${SHOP}/kubeconfig`]: [{ id: 'c1', token: 'issued' }] };
const links = (expiresAt: string) => ({
  links: ['a', 'b'].map((host) => ({ host, url: `https://${host}/?t` })),
  expiresAt,
});

/** A path gives its responses in turn, and then repeats the last. A number is a status, and a string a 400. Other paths give an empty list. */
async function run(own: string, line: string, script: Record<string, (object | number | string)[]>) {
  const requests: { call: string; query: string | undefined; token: string | undefined; body: unknown }[] = [];
  const server = createServer(tls, async (request, response) => {
    const [path, query] = request.url!.split('?') as [string, string?];
    const body = JSON.parse((await text(request)) || 'null');
    requests.push({ call: `${request.method} ${path}`, query, token: request.headers.authorization?.slice(7), body });
    const steps = script[path] ?? [{}];
    const step = steps.length > 1 ? steps.shift() : steps[0];
    if (typeof step === 'number') response.writeHead(step).end('refused');
    else if (typeof step === 'string') response.writeHead(400).end(JSON.stringify({ kind: 'Status', message: step }));
    else response.end(JSON.stringify(step));
  });
  onTestFinished(() => server.close().closeAllConnections());
  const file = join(temporaryFolder(), 'kubeconfig');
  writeFileSync(
    file,
    kubeconfig(`https://127.0.0.1:${await listen(server)}/clusters/${own}`, ca.cert, { token: 'own' }),
  );
  const program = new Command();
  for (const declare of [declareCheck, declareLink, declareHostname]) declare(program);
  // Each command would leave a listener on standard output.
  const listening = vi.spyOn(process.stdout, 'on').mockReturnThis();
  const spies = [process.stdout, process.stderr].map((stream) => vi.spyOn(stream, 'write').mockReturnValue(true));
  const error = await program
    .parseAsync([...line.split(' '), `--kubeconfig=${file}`], { from: 'user' })
    .then(() => '', String);
  const [stdout, stderr] = spies.map(({ mock }) => mock.calls.map(([chunk]) => chunk).join(''));
  for (const spy of [...spies, listening]) spy.mockRestore();
  return { stdout: stdout!, stderr, error, requests };
}

test('check waits for the address of a new Ingress, and reads no more once it has one', async () => {
  const script = { [LIST]: [{ items: [pending] }, { items: [served] }] };
  const { stdout, requests } = await run('shop', 'check shop -o json', script);
  const ingresses = [{ kind: 'Ingress', ...metadata, host: '', url: `https://${HOST}/` }];
  expect(JSON.parse(stdout)).toEqual({ ready: true, notReady: [], warnings: [], ingresses });
  expect(requests.filter(({ call }) => call === `GET ${LIST}`)).toHaveLength(2);
});

test('check does not call a Service missing that its user may not list', async () => {
  const items = [
    { ...served, spec: { ...served.spec, defaultBackend: { service: { name: 'web', port: { number: 80 } } } } },
  ];
  const services = ['', '/namespaces/default'].map((scope) => [`/clusters/shop/api/v1${scope}/services`, [403]]);
  const script = { [LIST]: [{ items }], ...Object.fromEntries(services) };
  expect(await run('shop', 'check shop', script)).toMatchObject({
    stdout: `Ingress default/web: https://${HOST}/\n`,
    stderr: 'Not checked, because you may not list them: services.\n',
    error: '',
  });
});

test('check says that it found nothing, unless it could not look everywhere', async () => {
  expect(await run('shop', 'check shop', {})).toMatchObject({
    stdout: '',
    stderr: 'No problems found, and nothing has a URL.\n',
  });
  expect((await run('shop', 'check shop', { [LIST]: [403] })).stderr).toMatch(/^Not checked[^\n]*\n$/);
});

test.each([403, 404])('check does without Ingresses that give %i', async (status) => {
  expect(await run('shop', 'check shop', { [LIST]: [status] })).toMatchObject({ stdout: '', error: '' });
});

test('check --urls reads no workloads, prints only URLs, and does not hide a denial', async () => {
  const { stdout, requests } = await run('shop', 'check shop --urls', { [LIST]: [{ items: [served] }] });
  expect([stdout, requests.filter(({ call }) => /pods|deployments/.test(call))]).toEqual([`https://${HOST}/\n`, []]);
  expect((await run('shop', 'check shop --urls', { [LIST]: [403] })).error).toContain('403');
});

test("an operator's link gets a credential that outlasts it, and that stays", async () => {
  const script = { ...ISSUED, [LINKS]: [links('2999-01-01T00:00:00Z')] };
  expect(await run('system', 'link shop web -n apps --expires 48h', script)).toMatchObject({
    stdout: 'https://a/?t\nhttps://b/?t\n',
    stderr: expect.stringContaining('gunwale cluster revoke shop --id c1'),
    requests: [
      { call: `POST ${SHOP}/kubeconfig`, body: { expirationSeconds: 172_860 } },
      { call: `POST ${LINKS}`, token: 'issued', body: { namespace: 'apps', name: 'web', expirationSeconds: 172_800 } },
    ],
  });
});

test('the credential of a link that is refused is revoked', async () => {
  const { stdout, error, requests } = await run('system', 'link shop web', { ...ISSUED, [LINKS]: [409] });
  expect([stdout, error]).toEqual(['', expect.stringContaining('409: refused')]);
  expect(requests.at(-1)!.call).toBe(`DELETE ${SHOP}/credentials`);
});

test("the cluster's own kubeconfig creates the link, and learns that it ends sooner", async () => {
  expect(await run('shop', 'link shop web', { [LINKS]: [links('2000-01-01T00:00:00Z')] })).toMatchObject({
    stderr: expect.stringContaining('until 2000-01-01T00:00:00Z, when your own credential expires'),
    requests: [{ token: 'own', body: { ...metadata, expirationSeconds: 86_400 } }],
  });
});

test.each(['721h', '0s', 'soon'])('a link for %s is refused before any request', async (expires) => {
  const result = await run('system', `link shop web --expires ${expires}`, {});
  expect(result).toMatchObject({ error: expect.stringContaining('--expires'), requests: [] });
});

const GATEWAY_API = '/clusters/shop/apis/gateway.networking.k8s.io/v1';
const NAMES = `/clusters/shop${INGRESS_NAMES_PATH}`;
const LINKED = links('2999-01-01T00:00:00Z');
/** What a server of 0.4.0 says to a link with a kind. */
const UNKNOWN_KIND = 'kind: unknown field';
const kindsOf = (requests: { body: unknown }[]) => requests.map(({ body }) => (body as { kind?: string }).kind);

test('check --urls prints a name that a route and its Gateway share once, and says what it may not list', async () => {
  const resources = [
    { name: 'httproutes', kind: 'HTTPRoute' },
    { name: 'gateways', kind: 'Gateway' },
  ];
  const entry = { name: 'web', names: [{ host: '', url: 'https://a/' }], problems: [], failures: [], backends: [] };
  const script = {
    '/clusters/shop/apis': [{ groups: [{ name: 'gateway.networking.k8s.io', versions: [{ version: 'v1' }] }] }],
    [GATEWAY_API]: [{ resources }],
    [`${GATEWAY_API}/httproutes`]: [{ items: [{ metadata }] }],
    [`/clusters/shop${ROUTE_REPORT_PATH}`]: [{ entries: resources.map(({ kind }) => ({ ...entry, kind })) }],
  };
  expect(await run('shop', 'check shop --urls', script)).toMatchObject({ stdout: 'https://a/\n', stderr: '' });
  expect(await run('shop', 'check shop --urls', { ...script, [`${GATEWAY_API}/httproutes`]: [403] })).toMatchObject({
    stdout: '',
    stderr: 'Not checked, because you may not list them: httproutes.\n',
  });
});

test.each([
  ['Ingress', 'ing Ingress ingresses ingress.networking.k8s.io ingresses.v1.networking.k8s.io'],
  [
    'HTTPRoute',
    'httproute HTTPRoutes httproute.gateway.networking.k8s.io httproutes.gateway HTTPRoute.v1beta1.gateway',
  ],
  ['Gateway', 'gtw gateway GATEWAYS gateways.gateway.networking.k8s.io'],
])("an %s is named in kubectl's spellings", (kind, types) => {
  for (const type of types.split(' ')) expect(parseServed(`${type}/a.b`), type).toEqual({ kind, name: 'a.b' });
});

test.each(['grpcroute/web', 'default/web', 'gateway.networking.istio.io/web', 'httproute/', 'httproute/a/b', '/web'])(
  '%s is refused before any request',
  async (argument) => {
    for (const command of ['link', 'hostname'])
      expect(await run('system', `${command} shop ${argument}`, {})).toMatchObject({
        error: expect.stringContaining('httproute/NAME or gateway/NAME'),
        requests: [],
      });
  },
);

test('a link names its kind, except for an Ingress, and explains the refusal of a server of 0.4.0', async () => {
  const sent = async (argument: string) =>
    kindsOf((await run('shop', `link shop ${argument}`, { [LINKS]: [LINKED] })).requests);
  expect([await sent('web'), await sent('ing/web'), await sent('gtw/web')]).toEqual([
    [undefined],
    [undefined],
    ['Gateway'],
  ]);
  expect((await run('shop', 'link shop httproute/web', { [LINKS]: [UNKNOWN_KIND] })).error).toContain('after 0.4.0');
});

test("a link for a bare name without an Ingress is the HTTPRoute's, but never a Gateway's", async () => {
  const found = await run('shop', 'link shop web', { [LINKS]: [404, LINKED] });
  expect([kindsOf(found.requests), found.stdout]).toEqual([[undefined, 'HTTPRoute'], 'https://a/?t\nhttps://b/?t\n']);
  expect(found.stderr).toContain('this is for httproute/web');
  const missing = await run('shop', 'link shop web', { [LINKS]: [404] });
  expect([missing.requests.length, missing.error]).toEqual([2, expect.stringMatching(/404: .* write gateway\/web$/)]);
  expect((await run('shop', 'link shop web', { [LINKS]: [404, UNKNOWN_KIND] })).error).toMatch(/404: refused$/);
  expect((await run('shop', 'link shop web', { [LINKS]: [404, 409] })).error).toMatch(/409: refused$/);
  expect((await run('shop', 'link shop ingress/web', { [LINKS]: [404] })).requests).toHaveLength(1);
});

test("hostname never gives an Ingress's name for a route", async () => {
  const names = [{ host: '', hostname: 'a', origin: 'https://a' }];
  expect(await run('shop', 'hostname shop httproute/web', { [NAMES]: [{ kind: 'HTTPRoute', names }] })).toMatchObject({
    stdout: 'a\n',
    requests: [{ query: 'kind=HTTPRoute&namespace=default&name=web' }],
  });
  const old = { [NAMES]: [{ names }] };
  expect(await run('shop', 'hostname shop httproute/web', old)).toMatchObject({
    stdout: '',
    error: expect.stringContaining('after 0.4.0'),
  });
  expect(await run('shop', 'hostname shop ingress/web', old)).toMatchObject({
    stdout: 'a\n',
    requests: [{ query: 'namespace=default&name=web' }],
  });
});

test.each([
  [{}, 404, 'write httproute/web'],
  [{}, {}, ''],
  [{}, 403, ''],
  [404, 404, ''],
])('hostname of a bare name, with the route %j and the Ingress %j, says %j', async (route, ingress, note) => {
  const { stdout, stderr } = await run('shop', 'hostname shop web', {
    [NAMES]: [{ names: [{ hostname: 'a' }] }],
    [`${GATEWAY_API}/namespaces/default/httproutes/web`]: [route],
    '/clusters/shop/apis/networking.k8s.io/v1/namespaces/default/ingresses/web': [ingress],
  });
  expect([stdout, stderr]).toEqual(['a\n', note && expect.stringContaining(note)]);
});
