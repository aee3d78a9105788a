/** A real Prometheus scrapes a local cluster with a service account token. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { type StartedCluster, startLocalCluster } from '../../support/local-cluster.ts';
import { Api } from '../api.ts';
import { type Prometheus, startPrometheus } from './prometheus.ts';
import { valuesOf } from './series.ts';

const CORE = '/api/v1/namespaces/default';
const ALERTS = join(import.meta.dirname, '../../../docs/examples/alerts.yaml');
const SLI = 'apiserver_request_sli_duration_seconds';
const READS = 'verb=~"LIST|GET"';
const WRITES = 'verb=~"POST|PUT|PATCH|DELETE"';

const rate = (series: string, ...labels: string[]): string => `sum(rate(${series}{${labels.join()}}[1h]))`;
const below = (seconds: number, ...labels: string[]): string =>
  rate(`${SLI}_bucket`, `le=~"${seconds}(.0)?"`, ...labels);
const p99 = (series: string): string => `histogram_quantile(0.99, sum by (le) (rate(${series}_bucket[1h])))`;

/** The share of slow or failed requests, by Kubernetes' latency objectives. It has no value if any term lacks one. */
function burnRate(verbs: typeof READS | typeof WRITES): string {
  const objectives = verbs === READS ? { 'resource|': 1, namespace: 5, cluster: 30 } : { '.*': 1 };
  const fast = Object.entries(objectives).map(([scope, seconds]) => below(seconds, verbs, `scope=~"${scope}"`));
  const failed = rate('apiserver_request_total', verbs, 'code=~"5.."');
  return `(${[rate(`${SLI}_count`, verbs), ...fast].join(' - ')} + ${failed}) / ${rate('apiserver_request_total', verbs)}`;
}

let cluster: StartedCluster;
let prometheus: Prometheus;
let api: Api;

beforeAll(async () => {
  cluster = await startLocalCluster(['--processes', '3']);
  const { kubeconfig, port } = cluster.run();
  api = new Api(kubeconfig);
  const metadata = { name: 'prometheus' };
  await api.post(`${CORE}/serviceaccounts`, { metadata });
  await api.post('/apis/rbac.authorization.k8s.io/v1/clusterrolebindings', {
    metadata,
    roleRef: { kind: 'ClusterRole', name: 'system:monitoring' },
    subjects: [{ kind: 'ServiceAccount', namespace: 'default', ...metadata }],
  });
  const { token } = (await api.post(`${CORE}/serviceaccounts/prometheus/token`, { spec: {} })).json.status;
  const job = {
    job_name: 'apiserver',
    scheme: 'https',
    tls_config: { ca_file: join(cluster.folder, 'data/pki/ca.crt') },
    authorization: { credentials: token },
    static_configs: [{ targets: [`127.0.0.1:${port}`] }],
  };
  // The interval is also the timeout, and a scrape waits 2 s for a replica that hangs.
  const global = { scrape_interval: '3s', evaluation_interval: '1s' };
  prometheus = await startPrometheus(cluster.folder, { global, rule_files: [ALERTS], scrape_configs: [job] });
  await vi.waitFor(async () => expect(await prometheus.query('up')).toEqual([1]), 60_000);
});

afterAll(async () => {
  await prometheus?.stop();
  await cluster?.stop();
  cluster?.remove();
});

async function traffic(): Promise<void> {
  await api.post('/api/v1/namespaces', { metadata: { generateName: 'a' } });
  for (const path of [CORE, `${CORE}/configmaps`, '/api/v1/endpoints']) await api.get(path);
}

it.each([
  ['the burn rate of reads', burnRate(READS)],
  ['the burn rate of writes', burnRate(WRITES)],
  ['terminated requests', `${rate('apiserver_request_terminations_total')} / ${rate('apiserver_request_total')}`],
  ['unavailable APIServices', 'max(avg_over_time(aggregator_unavailable_apiservice[1h]))'],
])('a ratio has a value: %s', async (_, expression) => {
  // Extrapolation distorts the rates of series that are seconds old.
  await expect.poll(() => traffic().then(() => prometheus.query(`abs(${expression}) < 0.5`))).toHaveLength(1);
});

it.each([
  p99(SLI),
  p99('workqueue_queue_duration_seconds'),
  `${p99('apiserver_client_certificate_expiration_seconds')} > 7 * 86400`,
  rate('workqueue_adds_total'),
  rate('rest_client_requests_total'),
  'count(workqueue_depth)',
  'kubernetes_build_info{git_version=~"v1.36.*"}',
  'apiserver_requested_deprecated_apis{resource="endpoints"}',
  'apiserver_storage_size_bytes > 1e5',
  'process_resident_memory_bytes > 1e8',
  rate('process_cpu_seconds_total'),
  'sum(gunwale_raft_is_leader) == 1',
  'min(rate(gunwale_raft_applied_index[1h]))',
])('is above zero: %s', async (expression) => {
  await expect.poll(() => traffic().then(() => prometheus.query(`(${expression}) > 0`))).toHaveLength(1);
});

it('promtool objects only to names that kube-apiserver has too', async () => {
  const input = (await api.get('/metrics')).text;
  const { stderr } = spawnSync('promtool', ['check', 'metrics'], { input, encoding: 'utf8' });
  expect(stderr.match(/^\S+/gm)).toEqual([
    'apiserver_admission_step_admission_duration_seconds_summary',
    'authenticated_user_requests',
    'authentication_attempts',
  ]);
  const series = input.match(/^\w.* /gm)!;
  expect(new Set(series).size).toBe(series.length);
  expect(valuesOf(input, 'gunwale_raft_replica_up')).toEqual([1, 1, 1]);
});

it('the example alerts pass their rule tests', () => {
  const file = join(import.meta.dirname, 'alerts.test.yaml');
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' });
  expect(status, stdout + stderr).toBe(0);
});

it('keeps scraping without a quorum, and alerts', async () => {
  const { 'replica-1': first, 'replica-2': second } = cluster.run().processes;
  for (const pid of [first!, second!]) process.kill(pid, 'SIGSTOP');
  try {
    await expect.poll(() => prometheus.query('ALERTS{alertname="GunwaleNoQuorum"}')).toEqual([1]);
  } finally {
    for (const pid of [first!, second!]) process.kill(pid, 'SIGCONT');
  }
  await expect.poll(() => prometheus.query('ALERTS')).toEqual([]);
});
