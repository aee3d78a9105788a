import { expect, test, vi } from 'vitest';
import { FAILURE_HEADER } from '../../../../src/apiserver/outbound/egress-protocol.ts';
import { credentialKey } from '../../../../src/apiserver/policy/issued-credentials.ts';
import { MemoryEdge, rule, useHeldClock } from '../../../support/memory-edge.ts';

useHeldClock();

const POD = '/api/v1/namespaces/default/pods/web';
const SLICE = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/web';
const NO_POD = '503 The Service "web" has no ready pod.';
const failure = (reason: string) => () =>
  new Response(null, { headers: { [FAILURE_HEADER]: encodeURIComponent(reason) } });

async function started() {
  const edge = await MemoryEdge.start();
  const { url } = await edge.ingress('web');
  await edge.delivered(url);
  edge.deliveries.length = 0;
  const setEndpoint = (address: string, target: object = {}) =>
    edge.call('PATCH', SLICE, {
      endpoints: [{ addresses: [address], targetRef: { kind: 'Pod', namespace: 'default', name: 'web', ...target } }],
    });
  return { edge, url, setEndpoint };
}

test.each<[string, (given: Awaited<ReturnType<typeof started>>) => Promise<unknown>]>([
  ['has finished', ({ edge }) => edge.call('PATCH', `${POD}/status`, { status: { phase: 'Succeeded' } })],
  ['is being deleted', ({ edge }) => edge.call('DELETE', POD)],
  ['has another address', ({ setEndpoint }) => setEndpoint('10.1.0.8')],
  ['was replaced', ({ setEndpoint }) => setEndpoint('10.1.0.7', { uid: 'earlier' })],
])('a pod that %s gets no request', async (_, change) => {
  const given = await started();
  await change(given);
  expect([await given.edge.page(given.url), given.edge.deliveries]).toEqual([NO_POD, []]);
});

test('an endpoint of another namespace gets no request', async () => {
  const { edge, url, setEndpoint } = await started();
  await setEndpoint('10.1.0.7', { namespace: 'kube-system' });
  expect(await edge.page(url)).toMatch(/^503 .*not pods of its namespace/);
});

test("an address of the node's own is never dialled", async () => {
  const { edge, url } = await started();
  // The API rejects such an endpoint, but a restored record may have it.
  for (const key of ['/registry/pods/default/web', '/registry/endpointslices/default/web']) {
    const { value, meta } = (await edge.app.keyspace.get([key], { type: 'linearizable' })).records[0]!;
    const edited = Buffer.from(Buffer.from(value).toString().replaceAll('10.1.0.7', '127.0.0.1'));
    await edge.app.keyspace.propose({ conditions: [], operations: [{ type: 'put', key, value: edited, meta }] });
  }
  vi.advanceTimersByTime(2_000);
  expect([await edge.page(url), edge.deliveries]).toEqual([NO_POD, []]);
});

test('a pod on the host network gets requests only on a declared TCP port', async () => {
  const { edge, url, setEndpoint } = await started();
  const pages = [];
  for (const protocol of ['UDP', 'TCP']) {
    const name = protocol.toLowerCase();
    const containers = [{ name: 'main', image: 'none', ports: [{ containerPort: 8080, protocol }] }];
    await edge.call('POST', '/api/v1/namespaces/default/pods', {
      metadata: { name },
      spec: { nodeName: 'one', hostNetwork: true, containers },
    });
    await edge.call('PATCH', `/api/v1/namespaces/default/pods/${name}/status`, {
      status: { podIP: '10.1.0.7', hostIP: '10.1.0.7' },
    });
    await setEndpoint('10.1.0.7', { name });
    pages.push(await edge.page(url));
  }
  expect(pages).toEqual([expect.stringContaining('must declare 8080'), '200 served']);
});

test('a node whose credential was revoked gets no request', async () => {
  const { edge, url } = await started();
  await edge.store(credentialKey('agent'));
  expect([await edge.page(url), edge.deliveries]).toEqual([expect.stringMatching(/^503 .*revoked/), []]);
});

test('a request that a pod may have read is repeated once at most, and a POST never', async () => {
  const { edge, url } = await started();
  edge.respond = failure('read tcp 10.1.0.7:8080: connection reset');
  for (const method of ['GET', 'POST'])
    expect(await edge.page(url, { method })).toBe("502 The application's pod did not respond: connection reset.");
  expect(edge.deliveries.map(({ method }) => method)).toEqual(['GET', 'GET', 'POST']);
});

test('a request tries three pods in each of three rounds, and none after its deadline', async () => {
  const edge = await MemoryEdge.start();
  await edge.service(
    'many',
    'default',
    [1, 2, 3, 4, 5].map((i) => `10.1.1.${i}`),
  );
  const { url } = await edge.ingress('web', { rules: [rule('', '/ Prefix many')] });
  const refuse = failure('dial tcp: connection refused');
  edge.respond = refuse;
  await edge.page(url);
  expect(edge.deliveries.splice(0)).toHaveLength(9);
  edge.respond = () => {
    vi.advanceTimersByTime(6_000);
    return refuse();
  };
  await edge.page(url);
  expect(edge.deliveries).toHaveLength(2);
});

test('an Ingress of another class is not served', async () => {
  const { edge } = await started();
  const { url } = await edge.ingress('foreign', { spec: { ingressClassName: 'nginx' } });
  expect(await edge.page(url)).toMatch(/^404 No Ingress/);
});

test('nothing is served while ingress is off or the cluster is offline', async () => {
  const pages = [];
  for (const edge of [await MemoryEdge.start('off'), await MemoryEdge.start('public', { offline: true })])
    pages.push(await edge.page((await edge.ingress('web')).url));
  expect(pages).toEqual([expect.stringMatching(/^404 No Ingress/), expect.stringMatching(/^503 .*offline/)]);
});

test('clusters with the same namespaces do not share routes', async () => {
  const [first, second] = [await MemoryEdge.start(), await MemoryEdge.start()];
  const urls = [(await first.ingress('web')).url, (await second.ingress('web')).url];
  expect([(await first.visit(urls[0]!)).status, (await second.visit(urls[1]!)).status]).toEqual([200, 200]);
});

test("a page shows no error of the server's own, and is not cached", async () => {
  const edge = await MemoryEdge.start();
  const { url } = await edge.ingress('web');
  using _log = vi.spyOn(console, 'error').mockReturnValue();
  using _list = vi.spyOn(edge.app.keyspace, 'list').mockRejectedValue(new Error('replica 10.0.0.1'));
  const response = await edge.visit(url);
  expect([response.status, await response.text(), response.headers.get('cache-control')]).toEqual([
    503,
    'The cluster of this application is unavailable.\n',
    'no-store',
  ]);
});
