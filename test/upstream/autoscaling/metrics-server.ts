/** Scales on the CPU usage that the real metrics-server computes from a stand-in for a kubelet. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Processes } from '../../bench/processes.ts';
import { METRICS_SERVER } from '../../clients/nodes/programs.ts';
import { Api, pause } from '../../e2e/api.ts';
import { Tally } from '../../faults/tally.ts';
import { startLocalCluster } from '../../support/local-cluster.ts';
import { freePort } from '../../support/ports.ts';
import { awaitAccount, createAutoscaler, createTarget, HPAS, register, SETS, send, serve } from './fixtures.ts';

const WAIT_MS = 120_000;
const started = Date.now();
/** Cores of each pod. The pods request a tenth. */
const USAGE = { 'busy-0': 0.09, 'busy-1': 0.09, 'idle-0': 0.001, 'idle-1': 0.001 };

function kubeletMetrics({ pathname }: URL): string | undefined {
  const now = Date.now();
  const seconds = (now - started) / 1000;
  const lines = Object.entries(USAGE).flatMap(([pod, cores]) => {
    const labels = `{container="c",namespace="default",pod="${pod}"}`;
    return [
      `container_cpu_usage_seconds_total${labels} ${cores * seconds}`,
      `container_memory_working_set_bytes${labels} 1048576`,
      `container_start_time_seconds${labels} 1577836800`,
    ];
  });
  lines.push(`node_cpu_usage_seconds_total ${seconds}`, 'node_memory_working_set_bytes 1048576');
  return pathname === '/metrics/resource' ? lines.map((line) => `${line} ${now}\n`).join('') : undefined;
}

/** Returns what is still wrong when the time is over. */
async function awaitScale(api: Api, name: string, replicas: number): Promise<string[]> {
  for (const deadline = Date.now() + WAIT_MS; ; await pause(1_000)) {
    const [{ status }, { spec }] = [(await api.get(`${HPAS}/${name}`)).json, (await api.get(`${SETS}/${name}`)).json];
    if (spec.replicas === replicas && status.currentMetrics?.[0]?.resource?.name === 'cpu') return [];
    if (Date.now() > deadline) return [`${spec.replicas} replicas, and the status ${JSON.stringify(status)}`];
  }
}

const tally = new Tally();
const folder = mkdtempSync(join(tmpdir(), 'gunwale-metrics-server-'));
const cluster = await startLocalCluster(['--workload-controllers']);
const server = new Processes(folder);
try {
  const { kubeconfig } = cluster.run();
  const [api, port] = [new Api(kubeconfig), await freePort()];
  const kubeletEndpoint = { Port: await serve(join(folder, 'pki'), kubeletMetrics) };
  const status = { addresses: [{ type: 'InternalIP', address: '127.0.0.1' }], daemonEndpoints: { kubeletEndpoint } };
  await send(api, 'POST', '/api/v1/nodes', { metadata: { name: 'node' }, status });
  server.start(join(METRICS_SERVER, 'metrics-server'), [
    ...['', 'authentication-', 'authorization-'].map((use) => `--${use}kubeconfig=${kubeconfig}`),
    `--secure-port=${port}`,
    `--cert-dir=${join(folder, 'serving')}`,
    '--bind-address=127.0.0.1',
    '--metric-resolution=10s',
    '--kubelet-request-timeout=5s',
    '--kubelet-insecure-tls',
    '--kubelet-use-node-status-port',
    '--kubelet-preferred-address-types=InternalIP',
  ]);
  await awaitAccount(api);
  const metrics = [
    { type: 'Resource', resource: { name: 'cpu', target: { type: 'Utilization', averageUtilization: 50 } } },
  ];
  for (const name of ['busy', 'idle']) {
    await createTarget(api, name, 2);
    await createAutoscaler(api, name, { metrics, behavior: { scaleDown: { stabilizationWindowSeconds: 0 } } });
  }
  await register(api, 'metrics.k8s.io/v1beta1', port);
  await server.waitFor(() => api.get('/apis/metrics.k8s.io/v1beta1/nodes/node'));
  tally.verify('two pods at 90% of a target of 50% become four', await awaitScale(api, 'busy', 4));
  tally.verify('two idle pods become one', await awaitScale(api, 'idle', 1));
} finally {
  await Promise.all([server.stop(), cluster.stop()]);
  cluster.remove();
  rmSync(folder, { recursive: true });
}
tally.end();
