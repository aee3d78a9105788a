import { afterEach, expect, it, vi } from 'vitest';
import { QueueMeter } from '../../../../durable-objects/control-loops/queue-meter.ts';
import { FlowControl } from '../../../../src/apiserver/flowcontrol/index.ts';
import { Metrics } from '../../../../src/apiserver/metrics/metrics.ts';
import { Histogram, Series } from '../../../../src/apiserver/metrics/prometheus.ts';
import { MetricsReporter } from '../../../../src/apiserver/metrics/reporter.ts';
import { metricSources } from '../../../../src/apiserver/metrics/sources.ts';
import type { Outbound } from '../../../../src/apiserver/outbound/index.ts';
import { requestInfo } from '../../../../src/apiserver/request/info.ts';
import { resultOf } from '../../../../src/controllers/runtime/outcome.ts';
import { parsePs } from '../../../../src/local/platform/process-info.ts';
import { ProcessMeter } from '../../../../src/local/process/stats.ts';
import { valuesOf } from '../../../e2e/monitoring/series.ts';
import { type TestApp, testApp } from '../../../support/app.ts';
import { renderFamilies as render } from '../../../support/metrics.ts';
import { Cluster } from '../../controllers/support.ts';

const MAPS = '/api/v1/namespaces/default/configmaps';
const MAP = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'a' } };
const scrape = async ({ call }: TestApp, path = '/metrics'): Promise<string> => (await call('GET', path)).body;
const advance = (ms: number): void => void vi.setSystemTime(Date.now() + ms);

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

it.each([
  ['GET', `${MAPS}/a`, 'resource', '', 'GET'],
  ['GET', `${MAPS}?fieldSelector=metadata.name=a`, 'namespace', '', 'LIST'],
  ['DELETE', MAPS, 'namespace', '', 'DELETE'],
  ['PATCH', `${MAPS}/a`, 'resource', '', 'APPLY'],
  ['GET', '/api/v1/namespaces/default/pods/a/log', 'resource', 'log', 'CONNECT'],
  ['INVENTED', '/invented', '', '', 'other'],
])('labels %s %s', async (method, path, scope, subresource, verb) => {
  const app = await testApp();
  await app.call(method, path, undefined, { 'content-type': 'application/apply-patch+yaml' });
  const labels = `scope="${scope}",subresource="${subresource}",verb="${verb}"`;
  expect(valuesOf(await scrape(app), 'apiserver_request_total', labels).filter(Boolean)).toEqual([1]);
});

it('says that the sums are missing while Telemetry is down, and shows no reset counters', async () => {
  const down = () => Promise.reject(new Error('lost'));
  const metrics = new Metrics(new Date());
  const clock = { now: Date.now, sleep: () => new Promise<void>(() => undefined), keep: vi.fn() };
  const reporter = new MetricsReporter(metrics, { report: down, activity: down, scrape: down }, clock);
  const app = await testApp(['default'], undefined, {}, { metrics, reporter });
  await app.call('GET', MAPS);
  const text = await scrape(app);
  expect(text).toContain('\ngunwale_telemetry_up 0\n');
  expect(text).toContain('kubernetes_build_info');
  expect(text).not.toContain('apiserver_request_total');
});

it('keeps dry runs out of the SLI, and measures the sizes of reads', async () => {
  const app = await testApp();
  await app.call('POST', `${MAPS}?dryRun=All`, MAP);
  const { body } = await app.call('GET', '/api/v1/namespaces/default');
  const text = await scrape(app);
  expect(valuesOf(text, 'apiserver_request_total', 'code="201"', 'dry_run="All"')).toEqual([1]);
  expect(valuesOf(text, 'apiserver_request_sli_duration_seconds_count', 'configmaps')).toEqual([]);
  expect(valuesOf(text, 'apiserver_response_sizes_sum')).toEqual([JSON.stringify(body).length + 1]);
  expect(text).toMatch(/^kubernetes_build_info\{build_date="\d.*git_version="v1\.36.* 1$/m);
});

it('subtracts webhook and queue time from the SLI', async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  const webhook: Outbound = async ({ body }) => {
    const { request, ...review } = await new Response(body).json<{ request: { uid: string } }>();
    advance(2_000);
    return Response.json({ ...review, response: { uid: request.uid, allowed: true } });
  };
  const app = await testApp(['default'], webhook);
  const rules = [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] }];
  const webhooks = [
    {
      name: 'a.example.com',
      rules,
      clientConfig: { url: 'https://hook.test' },
      sideEffects: 'None',
      admissionReviewVersions: ['v1'],
    },
  ];
  for (const type of ['mutating', 'validating'])
    await app.call('POST', `/apis/admissionregistration.k8s.io/v1/${type}webhookconfigurations`, {
      metadata: { name: 'a' },
      webhooks,
    });
  await addFlow(app);
  vi.spyOn(FlowControl.prototype, 'enter').mockImplementationOnce(async () => {
    advance(1_000);
    return { done: () => advance(500) };
  });
  expect((await app.call('POST', MAPS, MAP)).status).toBe(201);
  const text = await scrape(app);
  expect(valuesOf(text, 'apiserver_request_duration_seconds_sum', 'configmaps')).toEqual([5.5]);
  expect(valuesOf(text, 'apiserver_request_sli_duration_seconds_sum', 'configmaps')).toEqual([0.5]);
});

/** Puts the administrator's requests under priority and fairness. */
async function addFlow({ call }: TestApp): Promise<void> {
  const { api } = await Cluster.make('none');
  for (const resource of ['prioritylevelconfigurations', 'flowschemas']) {
    const path = `/apis/flowcontrol.apiserver.k8s.io/v1/${resource}`;
    await call('POST', path, { metadata: { name: 'exempt' }, spec: (await api.get(`${path}/exempt`)).spec });
  }
}

it('counts timeouts and rejections as terminations', async () => {
  const app = await testApp();
  await addFlow(app);
  vi.spyOn(FlowControl.prototype, 'enter').mockResolvedValueOnce(1);
  for (const query of ['', '', '?timeout=1ns']) await app.call('GET', MAPS + query);
  const text = await scrape(app);
  const counts = [200, 429, 504].map((code) =>
    valuesOf(text, 'apiserver_request_terminations_total', 'configmaps', `"${code}"`),
  );
  expect(counts).toEqual([[], [1], [1]]);
});

it('counts custom objects once, and marks only their deprecated version', async () => {
  const app = await testApp();
  const schema = { openAPIV3Schema: { type: 'object' } };
  const versions = ['v1', 'v2'].map((name, i) => ({ name, schema, served: true, storage: i > 0, deprecated: i === 0 }));
  const spec = { group: 'a.test', scope: 'Cluster', names: { plural: 'toys', kind: 'Toy' }, versions };
  await app.call('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'toys.a.test' },
    spec,
  });
  for (const apiVersion of ['a.test/v1', 'a.test/v1', 'a.test/v2'])
    await app.call('POST', `/apis/${apiVersion}/toys`, { apiVersion, kind: 'Toy', metadata: { generateName: 'a' } });
  const text = await scrape(app);
  expect(text.match(/^apiserver_requested_deprecated_apis.*/gm)).toEqual([
    'apiserver_requested_deprecated_apis{group="a.test",removed_release="",resource="toys",subresource="",version="v1"} 1',
  ]);
  expect(valuesOf(text, 'apiserver_storage_objects', 'toys.a.test')).toEqual([3]);
  expect(valuesOf(text, 'apiserver_resource_objects', 'events')).toEqual([0]);
});

it('names the release that removes a deprecated API', async () => {
  const app = await testApp([], undefined, { runtimeConfig: { 'networking.k8s.io/v1beta1': true } });
  await app.call('GET', '/apis/networking.k8s.io/v1beta1/servicecidrs');
  expect(valuesOf(await scrape(app), 'apiserver_requested_deprecated_apis', 'removed_release="1.37"')).toEqual([1]);
});

it('reports an APIService that becomes unavailable once', async () => {
  let status = 200;
  const cluster = await Cluster.make('all', async () => new Response('{}', { status }), {
    serviceRoutes: { 'default/a': 'a.test:443' },
  });
  const { loops } = new Metrics(new Date());
  cluster.connection.metrics = loops;
  const unavailable = async () =>
    valuesOf(
      await (await cluster.connection.api(new Request('https://test/metrics'))).text(),
      'aggregator_unavailable_apiservice',
      'a.test',
    );
  const spec = {
    group: 'a.test',
    version: 'v1',
    groupPriorityMinimum: 1,
    versionPriority: 1,
    service: { namespace: 'default', name: 'a' },
  };
  await cluster.api.create('/apis/apiregistration.k8s.io/v1/apiservices', { metadata: { name: 'v1.a.test' }, spec });
  await cluster.settle();
  expect(await unavailable()).toEqual([0]);
  status = 500;
  await cluster.pass(90_000);
  expect(await unavailable()).toEqual([1]);
  expect(valuesOf(render(loops.families()), 'aggregator_unavailable_apiservice_total', 'FailedDiscoveryCheck')).toEqual(
    [1],
  );
});

it('reports feature gates, and counts only served resources', async () => {
  const settings = { featureGates: { ContainerCheckpoint: false }, runtimeConfig: { 'batch/v1': false } };
  const texts = [await scrape(await testApp()), await scrape(await testApp([], undefined, settings))];
  const values = (name: string, label: string) => texts.map((text) => valuesOf(text, name, label));
  expect(values('kubernetes_feature_enabled', 'name="ContainerCheckpoint",stage="BETA"')).toEqual([[1], [0]]);
  expect(values('kubernetes_feature_enabled', 'name="APIServerTracing",stage=""')).toEqual([[1], [1]]);
  expect(values('apiserver_resource_objects', 'cronjobs')).toEqual([[0], []]);
});

it('reports and counts health checks', async () => {
  const app = await testApp([]);
  for (const query of ['', '?exclude=ping']) await app.call('GET', `/readyz${query}`);
  const text = await scrape(app, '/metrics/slis');
  expect(valuesOf(text, 'kubernetes_healthcheck', '"ping"')).toEqual([1, 1, 1]);
  expect(valuesOf(text, 'kubernetes_healthcheck', 'bootstrap-roles')).toEqual([0, 0, 0]);
  expect(valuesOf(text, 'kubernetes_healthchecks_total', '"ping"', 'readyz')).toEqual([1]);
  expect(valuesOf(text, 'kubernetes_healthchecks_total', 'bootstrap-roles', 'error')).toEqual([2]);
});

it('ends each watch once', () => {
  const metrics = new Metrics(new Date());
  const [end] = [1, 2, 3].map(() =>
    metrics.longRunning(requestInfo('GET', MAPS, new URLSearchParams('watch=1')), 'GET'),
  );
  end!();
  end!();
  const text = render(metrics.families());
  expect(valuesOf(text, 'apiserver_longrunning_requests', 'WATCH')).toEqual([2]);
  expect(valuesOf(text, 'apiserver_request_duration_seconds_count', 'verb="WATCH"')).toEqual([1]);
});

it('tells waiting items from running ones', async () => {
  let now = 1_000;
  const [meter, { loops }] = [new QueueMeter(() => now), new Metrics(new Date())];
  const items = [0, 0, 0].map((due) => ({ loop: 'a', due }));
  await meter.run(items[0]!, loops, async () => {
    now += 3_000;
    expect(meter.stats(['a'], items)).toEqual([{ name: 'a', depth: 2, unfinishedSeconds: 3, longestSeconds: 3 }]);
    return resultOf(['later']);
  });
  const names = ['adds_total', 'retries_total', 'queue_duration_seconds_sum', 'work_duration_seconds_sum'];
  expect(names.flatMap((name) => valuesOf(render(loops.families()), `workqueue_${name}`))).toEqual([1, 1, 1, 3]);
});

it('keeps the CPU time of a restarted process', async () => {
  const meter = new ProcessMeter(async (pid) => parsePs(pid === -1 ? ' 1 2 1-00:01:00\n' : '1 2 0:01.50'));
  meter.children = [-1];
  await meter.read();
  meter.children = [-2];
  expect(await meter.read()).toEqual({ cpuSeconds: 86_463, residentBytes: 2048, virtualBytes: 4096 });
});

it('hides the shared processes from tenants', async () => {
  const env = { PROCESS_STATS: { fetch: async () => Response.json({ cpuSeconds: 1 }) } as unknown as Fetcher };
  expect(await metricSources(env, 'system').process()).toEqual({ cpuSeconds: 1 });
  expect(await metricSources(env, 'c--1').process()).toBeUndefined();
});

it('escapes label values', () => {
  const series = new Series('counter', 'a', 'b', ['c']);
  series.add(['x"\\\ny']);
  expect(render([series])).toBe('# HELP a b\n# TYPE a counter\na{c="x\\"\\\\\\ny"} 1\n');
});

it('includes a bound in its bucket, and writes it as Go does', () => {
  const histogram = new Histogram('h', 'help', [], [1e-6, 1, 2_592_000]);
  for (const value of [1, 1.5, 3e6]) histogram.observe([], value);
  expect(render([histogram])).toContain(
    '\nh_bucket{le="1e-06"} 0\nh_bucket{le="1"} 1\nh_bucket{le="2.592e+06"} 2\nh_bucket{le="+Inf"} 3\nh_sum 3000002.5\nh_count 3\n',
  );
});
