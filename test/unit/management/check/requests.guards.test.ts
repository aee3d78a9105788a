/** The requests that the report has the edge send to real pods. */
import { expect, test } from 'vitest';
import { settledReport } from '../../../../src/local/check.ts';
import { judgeEntryPoints } from '../../../../src/management/check/entry-points.ts';
import { Clock } from '../../../../src/management/check/findings.ts';
import { unhandledOnDemand } from '../../../../src/management/check/operators.ts';
import { readReport } from '../../../../src/management/check/report.ts';
import { Candidates, candidatesOnDemand } from '../../../../src/management/check/selectors.ts';
import { Services } from '../../../../src/management/check/services.ts';
import { MemoryEdge, rule, useHeldClock } from '../../../support/memory-edge.ts';

useHeldClock();

async function served() {
  const edge = await MemoryEdge.start('private');
  await edge.service('api', 'default', ['10.1.0.8']);
  const { url } = await edge.ingress('web', { rules: [rule('', '/', '/api Prefix api')] });
  await edge.call('PATCH', '/apis/networking.k8s.io/v1/namespaces/default/ingresses/web/status', {
    status: { loadBalancer: { ingress: [{ hostname: new URL(url).host }] } },
  });
  for (const name of ['web', 'api'])
    await edge.call('PATCH', `/api/v1/namespaces/default/pods/${name}/status`, {
      status: { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] },
    });
  const get = async (path: string) => {
    const { status, body } = await edge.app.call('GET', path);
    return status === 200 ? body : undefined;
  };
  return { edge, url, get };
}

test('502, 503 and 504 on any backend fail the report, and other statuses pass it', async () => {
  const { edge, url, get } = await served();
  for (const status of [200, 302, 401, 404, 429, 500, 502, 503, 504]) {
    edge.respond = ({ path }) => new Response(null, { status: path === '/api' ? status : 200 });
    const causes = [`RequestFailed: ${url}/api gives ${status}, from the application itself`];
    const entry = { kind: 'Ingress', namespace: 'default', name: 'web', status: 'does not answer', causes };
    expect((await readReport(get)).notReady, `${status}`).toEqual(status > 501 ? [entry] : []);
  }
});

test('a pod that has just become ready gets time to listen, and an undeclared port is named', async () => {
  const { edge, get } = await served();
  const pod = {
    metadata: { name: 'new', labels: { app: 'web' } },
    spec: { containers: [{ name: 'c', image: 'i', ports: [{ containerPort: 3000 }] }] },
  };
  await edge.call('POST', '/api/v1/namespaces/default/pods', pod);
  await edge.call('PATCH', '/api/v1/namespaces/default/services/web', {
    spec: { selector: { app: 'web' }, ipFamilyPolicy: 'SingleStack' },
  });
  await edge.call('PATCH', '/api/v1/namespaces/default/pods/new/status', {
    status: { conditions: [{ type: 'Ready', status: 'True', lastTransitionTime: new Date().toISOString() }] },
  });
  edge.respond = ({ path }) => new Response(null, { status: path === '/' ? 502 : 200 });
  const after = async (ms: number) => (await readReport(get, { clock: new Clock(Date.now() + ms) })).notReady;
  expect(await after(0)).toMatchObject([{ starting: true }]);
  const [entry] = await after(15_000);
  expect([entry!.starting, entry!.causes[1]]).toEqual([
    undefined,
    expect.stringMatching(/targetPort 80, .* only 3000/),
  ]);
});

test('a URL that could not be requested is not passed in silence', async () => {
  const { get } = await served();
  const { warnings } = await readReport(async (path) => (path.includes('/probes') ? undefined : get(path)));
  expect(warnings).toMatchObject([{ name: 'web', reason: 'NotRequested' }]);
});

test('a backend that gets no request is named, also when the others are not requested again', async () => {
  const { edge, get } = await served();
  await edge.call('PATCH', '/apis/networking.k8s.io/v1/namespaces/default/ingresses/web', {
    metadata: { annotations: { 'nginx.ingress.kubernetes.io/use-regex': 'true' } },
    spec: { rules: [rule('', '/', '/[0-9]+ ImplementationSpecific api')] },
  });
  const passed = new Map<string, string>();
  const message = expect.stringContaining('no request was sent to the Service api, because no GET was found');
  for (let round = 0; round < 2; round++)
    expect((await readReport(get, { passed })).warnings).toMatchObject([{ name: 'web', message }]);
  expect(edge.deliveries).toHaveLength(1);
});

test('a command that polls requests a URL only until it has passed', async () => {
  const { edge, get } = await served();
  await edge.ingress('other', { spec: { ingressClassName: 'nginx' } });
  let reads = 0;
  const hurry = new AbortController();
  const counting = (path: string) => {
    if (path.startsWith('/api/v1/pods') && ++reads === 2) hurry.abort();
    return get(path);
  };
  await settledReport(counting, 'all', { hurry: hurry.signal });
  expect([reads, edge.deliveries.length]).toEqual([2, 2]);
});

test('one report sends a bounded number of requests, and names what it leaves out', async () => {
  const port = { name: '', number: 80, target: 80, protocol: 'TCP' };
  const service = { namespace: 'a', name: 'web', isExternalName: false, selector: undefined, ports: [port] };
  const slice = { service: 'a/web', ports: [''], isSimulated: false, version: '1' };
  const services = new Services(
    [service],
    [slice],
    async () => new Candidates(),
    async () => undefined,
    [],
  );
  const backends = [{ namespace: 'a', name: 'web', port: 80 }];
  const entries = Array.from({ length: 203 }, (_, i) => ({
    kind: 'Ingress',
    namespace: 'a',
    name: `${i}`,
    backends,
    probe: `/${i}`,
  }));
  let [sent, open, most] = [0, 0, 0];
  const get = async () => {
    [sent, most] = [sent + 1, Math.max(most, ++open)];
    await Promise.resolve();
    open--;
    return { probes: [] };
  };
  const { warnings } = await judgeEntryPoints(get, entries, services, new Clock(0));
  expect([sent, most, warnings.map(({ name }) => name)]).toEqual([200, 8, ['200', '201', '202']]);
});

test('many selectors without endpoints cost a bounded number of passes over the pods', async () => {
  const lists: string[] = [];
  const find = candidatesOnDemand(async (path) => {
    if (!path.includes('/pods?')) return undefined;
    lists.push(path);
    const items = path.includes('labelSelector')
      ? []
      : [{ metadata: { namespace: 'a', name: 'p', labels: { app: '99' } } }];
    return { items };
  });
  for (let i = 0; i < 99; i++) await find('a', { app: `${i}` });
  expect([(await find('a', { app: '99' })).matching('a', { app: '99' }).length, lists.length]).toEqual([1, 9]);
});

test('the search for custom workloads reads a bounded number of groups, once', async () => {
  const metadata = { labels: { 'kube-aggregator.kubernetes.io/automanaged': 'true' } };
  const items = Array.from({ length: 150 }, (_, i) => ({ metadata, spec: { group: `g${i}.example`, version: 'v1' } }));
  let groups = 0;
  const find = unhandledOnDemand(async (path) => {
    groups += Number(path.includes('.example/'));
    return path.includes('/apiservices?') ? { items } : undefined;
  });
  for (const namespace of ['a', 'b']) await find(namespace, { app: 'web' });
  expect(groups).toBe(100);
});
