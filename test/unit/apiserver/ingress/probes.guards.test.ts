import { expect, test, vi } from 'vitest';
import { Budget } from '../../../../src/apiserver/ingress/budgets.ts';
import { overloaded } from '../../../../src/apiserver/ingress/page.ts';
import { reachableBackends } from '../../../../src/apiserver/ingress/reachable.ts';
import { agentKey } from '../../../../src/apiserver/policy/node-agents.ts';
import { INGRESS_PROBES_PATH, type Probe } from '../../../../src/machinery/meta/probes.ts';
import { newMeter, spend } from '../../../../src/util/work-meter.ts';
import { backend, nginxAnnotations } from '../../../support/ingress.ts';
import { MemoryEdge, rule, useHeldClock } from '../../../support/memory-edge.ts';

useHeldClock();

const HOST = 'a.example';
const ask = (edge: MemoryEdge, name = 'web', headers = {}) =>
  edge.app.call('GET', `${INGRESS_PROBES_PATH}?namespace=default&name=${name}`, undefined, headers);
const probesOf = async (edge: MemoryEdge, name = 'web'): Promise<Probe[]> => (await ask(edge, name)).body.probes;
const summaryOf = async (edge: MemoryEdge, name = 'web'): Promise<string[]> =>
  (await probesOf(edge, name)).map(({ service, url, status }) => `${service} ${new URL(url).pathname} ${status}`);

test("a probe needs no link, sends nothing of the caller's, and gives only the status", async () => {
  const edge = await MemoryEdge.start('private');
  const { url } = await edge.ingress('web');
  const cancel = vi.fn();
  edge.respond = () => new Response(new ReadableStream({ cancel }), { status: 503, headers: { secret: 'a' } });
  const { body, headers } = await ask(edge, 'web', { cookie: 'session=1', 'x-own': 'b' });
  expect([body, headers.get('secret')]).toEqual([{ probes: [{ service: 'web', url: `${url}/`, status: 503 }] }, null]);
  await vi.waitFor(() => expect(cancel).toHaveBeenCalledOnce());
  expect(edge.deliveries).toMatchObject([{ method: 'GET', path: '/', headers: { 'user-agent': 'gunwale-probe' } }]);
  expect(JSON.stringify(edge.deliveries)).not.toMatch(/session|x-own/);
});

test('a probe requires get on its Ingress', async () => {
  const edge = await MemoryEdge.start();
  for (const name of ['web', 'other']) await edge.ingress(name);
  const rbac = '/apis/rbac.authorization.k8s.io/v1/namespaces/default';
  const rules = [{ apiGroups: ['*'], resources: ['ingresses'], resourceNames: ['web'], verbs: ['get'] }];
  await edge.call('POST', `${rbac}/roles`, { metadata: { name: 'ann' }, rules });
  await edge.call('POST', `${rbac}/rolebindings`, {
    metadata: { name: 'ann' },
    roleRef: { kind: 'Role', name: 'ann' },
    subjects: [{ kind: 'User', name: 'ann' }],
  });
  const statusAs = async (user: string, name: string) => (await ask(edge, name, { 'impersonate-user': user })).status;
  const denied = [await statusAs('ann', 'other'), await statusAs('ann', 'absent'), await statusAs('bob', 'web')];
  expect([denied, edge.deliveries]).toEqual([[403, 403, 403], []]);
  expect(await statusAs('ann', 'web')).toBe(200);
  expect([(await ask(edge, 'absent')).status, (await ask(edge, 'a%2Fb')).status]).toEqual([404, 400]);
});

test('each backend gets one probe, at its shortest path and after the rewrite', async () => {
  const edge = await MemoryEdge.start();
  await edge.service('api', 'default', ['10.1.0.8']);
  const paths = ['/api/v2(/|$)(.*)', '/api(/|$)(.*)'].map((path) => `${path} ImplementationSpecific api`);
  const rules = [rule(HOST, ...paths, '/ Prefix web', '/gone Prefix gone'), rule('b.example', '/b')];
  await edge.ingress('web', { rules, annotations: { 'rewrite-target': '/in/$2' } });
  expect(await summaryOf(edge)).toEqual(['web / 200', 'gone /gone 503', 'api /api/ 200']);
  expect(edge.deliveries.map(({ address, path }) => address + path).sort()).toEqual(['10.1.0.7/in/', '10.1.0.8/in/']);
  expect((await probesOf(edge))[1]!.message).toBe('The Service "gone" does not exist.');
});

test('a probe avoids the paths that are redirected or that another rule takes', async () => {
  const edge = await MemoryEdge.start();
  await edge.ingress('web', { annotations: { 'app-root': '/app' } });
  await edge.ingress('rest', { rules: [rule(HOST, '/ Exact gone')], spec: { defaultBackend: backend('web') } });
  await edge.ingress('moved', { annotations: { 'permanent-redirect': 'https://b.example' } });
  expect(await summaryOf(edge)).toEqual(['web /app 200']);
  expect(await summaryOf(edge, 'rest')).toEqual(['web /gunwale-probe 200', 'gone / 503']);
  expect(await summaryOf(edge, 'moved')).toEqual([]);
});

test("a probe never goes to another Ingress's backend", async () => {
  const edge = await MemoryEdge.start('private');
  await edge.ingress('web', { rules: [rule(HOST, '/')] });
  await edge.ingress('mine', { rules: [{ host: HOST }], spec: { defaultBackend: backend('gone') } });
  expect([await summaryOf(edge, 'mine'), edge.deliveries]).toEqual([[], []]);
});

test('an Ingress gets at most ten probes', async () => {
  const edge = await MemoryEdge.start();
  await edge.ingress('web', { rules: [rule('', ...Array.from({ length: 30 }, (_, i) => `/${i} Prefix s${i}`))] });
  expect(await probesOf(edge)).toHaveLength(10);
});

test("a probe of a public cluster's protected path gets its 403", async () => {
  const edge = await MemoryEdge.start();
  await edge.ingress('web', { annotations: { 'auth-type': 'basic' } });
  expect([await summaryOf(edge), edge.deliveries]).toEqual([['web / 403'], []]);
});

test('probes and visits share the limit on requests', async () => {
  const edge = await MemoryEdge.start('public', { limits: { ingressRequestsPerSecond: 1, requestsPerSecond: 10 } });
  const { url } = await edge.ingress('web');
  const statuses = [];
  for (let i = 0; i < 5; i++) statuses.push((await probesOf(edge))[0]!.status);
  expect([statuses, edge.deliveries.length]).toEqual([[200, 200, 429, 429, 429], 2]);
  expect((await edge.visit(url)).status).toBe(429);
});

test('an Ingress that has used up its work gets one 429', async () => {
  const edge = await MemoryEdge.start();
  await edge.ingress('web', { rules: [rule('', '/', '/api Prefix api')] });
  new Budget(edge.config, 'ingress/default/web').compute(newMeter(), () => spend(50_000_000), overloaded);
  expect(await summaryOf(edge)).toEqual(['web / 429']);
});

test('probes wait side by side, and end with 504 after 10 s', async () => {
  const edge = await MemoryEdge.start();
  await edge.service('api', 'default', ['10.1.0.8']);
  await edge.ingress('web', { rules: [rule('', '/', '/api Prefix api')] });
  edge.respond = () => new Promise((resolve) => setTimeout(() => resolve(new Response('late')), 15_000));
  const started = Date.now();
  const late = { status: 504, message: 'The application did not respond within 10 s.' };
  expect([await probesOf(edge), Date.now() - started]).toMatchObject([[late, late], 10_000]);
  await vi.advanceTimersByTimeAsync(30_000);
  expect(edge.deliveries).toHaveLength(2);
});

test('a probe sees a rule that was written a moment ago', async () => {
  const edge = await MemoryEdge.start();
  await edge.ingress('web');
  await probesOf(edge);
  const [path, spec] = ['/apis/networking.k8s.io/v1/namespaces/default/ingresses/web', { rules: [rule('', '/new')] }];
  await edge.app.call('PATCH', path, { spec }, { 'content-type': 'application/merge-patch+json' });
  expect(await summaryOf(edge)).toEqual(['web /new 200']);
});

test('simulated pods, another class, and a cluster that serves no Ingress give no probes', async () => {
  const edge = await MemoryEdge.start();
  await edge.call('POST', '/api/v1/nodes', { metadata: { name: 'one', labels: { 'gunwale.dev/simulated': 'true' } } });
  await edge.ingress('other', { spec: { ingressClassName: 'nginx' } });
  expect(await probesOf(edge, 'other')).toEqual([]);
  await edge.store(agentKey('one'));
  await edge.ingress('web');
  expect(await probesOf(edge)).toEqual([]);
  for (const unserved of [await MemoryEdge.start('off'), await MemoryEdge.start('public', { offline: true })]) {
    await unserved.ingress('web');
    expect([await probesOf(unserved), unserved.deliveries]).toEqual([[], []]);
  }
});

test.each<[Record<string, string>, string[]]>([
  [{}, ['web', 'api']],
  [{ 'permanent-redirect': 'https://b.example' }, []],
  [{ 'rewrite-target': 'https://b.example/$1' }, []],
  [{ canary: 'true' }, []],
  [{ canary: 'true', 'canary-weight': '0' }, []],
  [{ canary: 'true', 'canary-weight': '1' }, ['web', 'api']],
  [{ canary: 'true', 'canary-by-header': 'x-new' }, ['web', 'api']],
  [{ canary: 'true', 'canary-by-cookie': 'new' }, ['web', 'api']],
])('the reachable backends with %j are %j', (annotations, services) => {
  const spec = { rules: [rule(HOST, '/', '/a', '/api Prefix api')], defaultBackend: backend('unused') };
  const found = reachableBackends({ metadata: { name: 'web', annotations: nginxAnnotations(annotations) }, spec });
  expect(found).toEqual(services.map((service) => ({ service, port: 80 })));
});
