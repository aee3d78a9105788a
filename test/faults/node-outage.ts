// A local server is stopped, and then frozen, for longer than a node's grace period and a leader lease. The node and the
// holder of the lease, whose clocks are wrong, must lose nothing by it, and must be missed once they really stop.
import { setTimeout as sleep } from 'node:timers/promises';
import { startLocalCluster } from '../support/local-cluster.ts';
import { ApiClient } from './client.ts';
import { Tally } from './tally.ts';

const PERIOD_S = 12;
const FLAGS = ['--workload-controllers', '--node-monitor-grace-period', `${PERIOD_S}s`];
const NODE = '/api/v1/nodes/a';
const PODS = '/api/v1/namespaces/default/pods';
const leases = (namespace: string): string => `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;

const tally = new Tally();
let cluster = await startLocalCluster(FLAGS);
let api = new ApiClient(cluster.run().kubeconfig);

async function send(method: string, path: string, body?: object): Promise<string> {
  const response = await api.call(method, path, body, method === 'PATCH' ? 'application/merge-patch+json' : undefined);
  if (response.status >= 300) throw new Error(`${method} ${path}: ${response.body}`);
  return response.body;
}

const renewTime = (): string => new Date(Date.now() - 3_600_000).toISOString().replace('Z', '000Z');
const isUnknown = async (): Promise<boolean> => (await send('GET', NODE)).includes('NodeStatusUnknown');
const hasPod = async (): Promise<boolean> => JSON.parse(await send('GET', PODS)).items.length > 0;

async function renewFor(seconds: number, lease: string): Promise<void> {
  for (let i = 0; i < seconds; i++) {
    await send('PATCH', lease, { spec: { renewTime: renewTime() } });
    await sleep(1_000);
  }
}

const outages: Record<string, () => Promise<void>> = {
  async 'a restart'() {
    api.close();
    await cluster.stop();
    await sleep((PERIOD_S - 2) * 1000);
    cluster = await startLocalCluster(FLAGS, cluster.folder);
    api = new ApiClient(cluster.run().kubeconfig);
  },
  async SIGSTOP() {
    const pids = [cluster.run().launcher, ...Object.values(cluster.run().processes)];
    for (const pid of pids) process.kill(pid, 'SIGSTOP');
    await sleep((PERIOD_S + 1) * 1000);
    for (const pid of pids) process.kill(pid, 'SIGCONT');
  },
};

/** The server gets two seconds after each outage in which to act too early. */
async function survive(subject: string, lease: string, isMissed: () => Promise<boolean>): Promise<void> {
  await renewFor(2, lease);
  for (const [name, outage] of Object.entries(outages)) {
    await outage();
    await sleep(2_000);
    await renewFor(3, lease);
    tally.verify(`${subject} is not missed after ${name}`, (await isMissed()) ? ['it was'] : []);
  }
  for (let tries = 0; tries < 10 * PERIOD_S && !(await isMissed()); tries++) await sleep(1_000);
  tally.verify(`${subject} is missed once its renewals stop`, (await isMissed()) ? [] : ['it was not']);
}

async function node(): Promise<void> {
  const status = { conditions: [{ type: 'Ready', status: 'True' }] };
  await send('POST', leases('kube-node-lease'), { metadata: { name: 'a' }, spec: { renewTime: renewTime() } });
  await send('POST', '/api/v1/nodes', { metadata: { name: 'a' }, status });
  await survive('a node', `${leases('kube-node-lease')}/a`, isUnknown);
}

async function leader(): Promise<void> {
  const [name, labels] = ['kube-controller-manager', { app: 'web' }];
  const spec = { holderIdentity: 'real', leaseDurationSeconds: PERIOD_S, renewTime: renewTime() };
  const template = { metadata: { labels }, spec: { containers: [{ name: 'c', image: 'i' }] } };
  await send('POST', leases('kube-system'), { metadata: { name }, spec });
  await renewFor(2, `${leases('kube-system')}/${name}`);
  await send('POST', '/apis/apps/v1/namespaces/default/replicasets', {
    metadata: { name: 'web' },
    spec: { selector: { matchLabels: labels }, template },
  });
  await survive(name, `${leases('kube-system')}/${name}`, hasPod);
}

const only = process.argv[2];
for (const [name, scenario] of Object.entries({ node, leader }))
  if (only === undefined || only === name)
    await scenario().catch((error: Error) => tally.verify(`${name}: the run itself`, [String(error.stack)]));
api.close();
await cluster.stop();
if (tally.failures === 0) cluster.remove();
else console.log(`the data is kept in ${cluster.folder}`);
tally.end();
