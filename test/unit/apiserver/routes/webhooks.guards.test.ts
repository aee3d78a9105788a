import { afterEach, expect, test, vi } from 'vitest';
import {
  DEADLINE,
  type Outbound,
  OutboundError,
  type OutboundRequest,
} from '../../../../src/apiserver/outbound/types.ts';
import { type ServiceWebhook, WEBHOOK_PROBES_PATH, WEBHOOKS_PATH } from '../../../../src/machinery/meta/probes.ts';
import { ADMIN, testApp } from '../../../support/app.ts';
import { memoryKeyspace } from '../../../support/memory-keyspace.ts';
import { viewOf } from '../../../support/view.ts';

afterEach(() => void vi.useRealTimers());

const [VALIDATING, MUTATING] = ['ValidatingWebhookConfiguration', 'MutatingWebhookConfiguration'];
const ADMISSION = 'admissionregistration.k8s.io';
const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const QUERY = `kind=${VALIDATING}&name=policy&webhook=a.example.com`;
const URL_OF_HOOK = 'https://hooks.default.svc:443/check';

const clientOf = (name: string) => ({ service: { namespace: 'default', name, path: '/check' }, caBundle: btoa('ca') });
const hook = (name: string, clientConfig: object) => ({
  name: `${name}.example.com`,
  clientConfig,
  sideEffects: 'None',
  admissionReviewVersions: ['v1'],
});
const failing =
  (reason: string): Outbound =>
  (request) =>
    Promise.reject(new OutboundError(request, reason));

/** `root` is an administrator, and `ann` has what `grant` gives. */
async function started(settings: object = {}, isLoopback = false) {
  const [keyspace, sent] = [memoryKeyspace(), [] as OutboundRequest[]];
  const peer: { respond: Outbound } = { respond: async () => new Response('secret', { status: 400 }) };
  const outbound: Outbound = (request) => {
    sent.push(request);
    return peer.respond(request);
  };
  const all = {
    staticTokens: 'root,root,1,system:masters\nann,ann,2',
    serviceRoutes: { 'default/fixed': '127.0.0.1:1' },
    ...settings,
  };
  const deps = { keyspace: () => viewOf(keyspace), loopback: isLoopback ? ADMIN : undefined };
  const app = await testApp([], outbound, all, deps);
  const get = (path: string, user = 'root') =>
    app.call('GET', path, undefined, user ? { authorization: `Bearer ${user}` } : {});
  const write = async (path: string, body: object) => {
    const answer = await app.call('POST', path, body, { authorization: 'Bearer root' });
    expect(answer.status, answer.body.message).toBeLessThan(300);
  };
  await write('/api/v1/namespaces', { metadata: { name: 'default' } });
  const spec = { type: 'ExternalName', externalName: 'hooks.test' };
  await write('/api/v1/namespaces/default/services', { metadata: { name: 'hooks' }, spec });
  const webhooks = [
    hook('a', clientOf('hooks')),
    hook('fixed', clientOf('fixed')),
    hook('url', { url: 'https://a.test' }),
  ];
  await write(`/apis/${ADMISSION}/v1/validatingwebhookconfigurations`, { metadata: { name: 'policy' }, webhooks });
  await write(`/apis/${ADMISSION}/v1/mutatingwebhookconfigurations`, {
    metadata: { name: 'policy' },
    webhooks: [hook('b', clientOf('gone'))],
  });
  const schema = { openAPIV3Schema: { type: 'object' } };
  const names = { plural: 'boats', kind: 'Boat' };
  await write(DEFINITIONS, {
    metadata: { name: 'boats.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Cluster',
      names,
      versions: ['v1', 'v2'].map((name) => ({ name, served: true, storage: name === 'v1', schema })),
      conversion: {
        strategy: 'Webhook',
        webhook: { conversionReviewVersions: ['v1'], clientConfig: { service: clientOf('hooks').service } },
      },
    },
  });
  const grant = async (rule: object) => {
    const [rbac, metadata] = ['/apis/rbac.authorization.k8s.io/v1', { name: 'ann' }];
    await write(`${rbac}/clusterroles`, { metadata, rules: [{ apiGroups: [ADMISSION], ...rule }] });
    const subjects = [{ kind: 'User', name: 'ann' }];
    await write(`${rbac}/clusterrolebindings`, { metadata, roleRef: { kind: 'ClusterRole', name: 'ann' }, subjects });
  };
  const probe = (query = QUERY, user = 'root') => get(`${WEBHOOK_PROBES_PATH}?${query}`, user);
  const propose = vi.spyOn(keyspace, 'propose');
  const enqueued = () => JSON.stringify(propose.mock.calls).split('workload-health@0:probe').length - 1;
  return { get, grant, probe, peer, sent, propose, enqueued };
}

test('the list has the webhooks that name a Service without a fixed route', async () => {
  const { get } = await started();
  const service = (name: string) => ({ namespace: 'default', name, port: 443 });
  expect((await get(WEBHOOKS_PATH)).body.webhooks).toEqual([
    { kind: VALIDATING, name: 'policy', webhook: 'a.example.com', service: service('hooks') },
    { kind: MUTATING, name: 'policy', webhook: 'b.example.com', service: service('gone') },
    { kind: 'CustomResourceDefinition', name: 'boats.example.com', webhook: '', service: service('hooks') },
  ]);
});

test('the list has only the kinds that the caller may list', async () => {
  const { get, grant } = await started();
  const kinds = async () => (await get(WEBHOOKS_PATH, 'ann')).body.webhooks.map(({ kind }: ServiceWebhook) => kind);
  expect([await kinds(), (await get(WEBHOOKS_PATH, '')).status]).toEqual([[], 403]);
  await grant({ resources: ['mutatingwebhookconfigurations'], verbs: ['list'] });
  expect(await kinds()).toEqual([MUTATING]);
});

test('a probe connects as a call does, sends an empty GET, and gives only the status', async () => {
  const { probe, sent } = await started();
  const probes = [{ service: 'hooks', url: URL_OF_HOOK, status: 400 }];
  expect((await probe()).body).toEqual({ probes });
  expect((await probe('kind=CustomResourceDefinition&name=boats.example.com')).body).toEqual({ probes });
  expect(sent[0]).toEqual({
    url: URL_OF_HOOK,
    method: 'GET',
    headers: { 'user-agent': 'gunwale-probe' },
    repeated: { expect: ['gunwale-probe'] },
    authority: 'ca',
    via: 'service',
    dial: { host: 'hooks.test', port: 443 },
    timeoutMilliseconds: 10_000,
    signal: expect.any(AbortSignal),
  });
});

test('a probe that gets no response gives the cause', async () => {
  const { probe, peer } = await started();
  const outcome = async (query?: string) => (await probe(query)).body.probes[0];
  peer.respond = failing('x509: certificate signed by unknown authority');
  expect(await outcome()).toMatchObject({ status: 502, message: 'x509: certificate signed by unknown authority' });
  peer.respond = failing(DEADLINE);
  expect(await outcome()).toMatchObject({ status: 504, message: 'no response within 10 s' });
  const missing = await outcome(`kind=${MUTATING}&name=policy&webhook=b.example.com`);
  expect(missing).toMatchObject({ service: 'gone', status: 502, message: 'service "gone" not found' });
});

test("a probe requires get on the object, and reaches only that object's webhooks", async () => {
  const { probe, grant, sent } = await started();
  await grant({ resources: ['validatingwebhookconfigurations'], resourceNames: ['mine', 'other'], verbs: ['get'] });
  const statuses = [];
  for (const query of [QUERY, QUERY.replace('policy', 'mine'), QUERY.replace('policy', 'absent'), 'kind=Pod&name=a'])
    statuses.push((await probe(query, 'ann')).status);
  expect([statuses, sent]).toEqual([[403, 404, 403, 400], []]);
});

test('a URL, a fixed route and an offline cluster give no probes', async () => {
  const [{ probe, sent }, offline] = [await started(), await started({ offline: true })];
  for (const name of ['url', 'fixed'])
    expect((await probe(QUERY.replace('=a.', `=${name}.`))).body).toEqual({ probes: [] });
  expect([(await offline.probe()).body, sent, offline.sent]).toEqual([{ probes: [] }, [], []]);
});

test("a client's probe has the health judged again only if its outcome is news", async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  const { probe, peer, enqueued } = await started({ workloadControllers: true });
  const counts: number[] = [];
  for (const [status, minutes] of [
    [400, 0],
    [200, 4],
    [503, 0],
    [502, 0],
    [502, 6],
    [200, 0],
  ] as const) {
    vi.advanceTimersByTime(minutes * 60_000);
    peer.respond = async () => new Response(null, { status });
    await probe();
    counts.push(enqueued());
  }
  expect(counts).toEqual([1, 1, 2, 2, 3, 4]);
});

test("the controllers' own probes, and a cluster without workloads, enqueue nothing", async () => {
  for (const { probe, enqueued } of [await started({ workloadControllers: true }, true), await started()])
    expect([(await probe()).status, enqueued()]).toEqual([200, 0]);
});

test('a failure to enqueue does not fail the probe, and the next probe tries again', async () => {
  const { probe, propose, enqueued } = await started({ workloadControllers: true });
  using _log = vi.spyOn(console, 'error').mockImplementation(() => undefined);
  propose.mockRejectedValueOnce(new Error('down'));
  for (let i = 0; i < 3; i++) expect((await probe()).status).toBe(200);
  expect(enqueued()).toBe(2);
});
