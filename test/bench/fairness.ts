// One user floods the server with lists; how long do another user's requests take, here and at kube-apiserver?
// usage: fairness.ts [--seconds N] [--rounds N] [--connections N] [--objects N] [--processes N] [--alone]
// Fails where the other user's 99th percentile is above kube-apiserver's under the same flood, or above 5 times that of
// the idle server. `--alone`: without kube-apiserver.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Worker } from 'node:worker_threads';
import { Api } from '../e2e/api.ts';
import { startLocalCluster } from '../support/local-cluster.ts';
import { median } from '../support/median.ts';
import type { Answers, Flood } from './flood.ts';
import type { Server } from './processes.ts';
import { buildReference, startReference } from './reference.ts';

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '10' },
    rounds: { type: 'string', default: '3' },
    connections: { type: 'string', default: '64' },
    objects: { type: 'string', default: '500' },
    processes: { type: 'string' },
    alone: { type: 'boolean', default: false },
  },
});
const [seconds, rounds, connections, objects] = [values.seconds, values.rounds, values.connections, values.objects].map(
  Number,
) as [number, number, number, number];
const WIDEST_RATIO = 5;
const NAMESPACE = 'fairness';
const COLLECTION = `/api/v1/namespaces/${NAMESPACE}/configmaps`;
const OBJECT_BYTES = 1_000;
/** The flood is let grow before anything is measured. */
const RISE_MS = 1_000;

/** 99th percentiles of the quiet user's requests in ms. */
interface Measured {
  idle: number;
  flooded: number;
  lists: Answers;
}

if (!values.alone) await buildReference();
const folder = mkdtempSync(join(tmpdir(), 'gunwale-bench-'));
const cluster = await startLocalCluster(values.processes ? ['--processes', values.processes] : []);
let reference: Server | undefined;
let good = false;
try {
  if (!values.alone) reference = await startReference(join(folder, 'reference'));
  good = await compare([cluster.run().kubeconfig, ...(reference ? [reference.kubeconfig] : [])]);
} finally {
  await reference?.stop();
  await cluster.stop();
  cluster.remove();
  rmSync(folder, { recursive: true, force: true });
}
console.log(good ? '1 passed, 0 failed' : '0 passed, 1 failed');
process.exit(good ? 0 : 1);

/** Measures the servers by turns and judges the medians of the rounds; ours comes first. */
async function compare(kubeconfigs: readonly string[]): Promise<boolean> {
  for (const kubeconfig of kubeconfigs) await fill(new Api(kubeconfig));
  const seen: Measured[][] = kubeconfigs.map(() => []);
  for (let round = 0; round < rounds; round++) {
    for (const [i, kubeconfig] of kubeconfigs.entries()) {
      const measured = await measure(kubeconfig);
      seen[i]!.push(measured);
      const { idle, flooded, lists } = measured;
      const name = i === 0 ? 'gunwale' : 'kube-apiserver';
      console.log(
        `${name.padEnd(16)} p99 idle ${idle.toFixed(1)} ms, flooded ${flooded.toFixed(1)} ms; lists ${JSON.stringify(lists)}`,
      );
    }
  }
  const [ours, theirs] = seen.map((all) => ({
    flooded: median(all.map(({ flooded }) => flooded)),
    ratio: median(all.map(({ flooded, idle }) => flooded / idle)),
  }));
  console.log(`flooded/idle: ${ours!.ratio.toFixed(1)}${theirs ? `, kube-apiserver ${theirs.ratio.toFixed(1)}` : ''}`);
  if (theirs) console.log(`flooded, gunwale/kube-apiserver: ${(ours!.flooded / theirs.flooded).toFixed(2)}`);
  return ours!.ratio <= WIDEST_RATIO && (theirs === undefined || ours!.flooded <= theirs.flooded);
}

/** Makes what is listed, and lets every user read it. */
async function fill(api: Api): Promise<void> {
  await api.namespace(NAMESPACE);
  const rbac = `/apis/rbac.authorization.k8s.io/v1/namespaces/${NAMESPACE}`;
  const rules = [{ apiGroups: [''], resources: ['configmaps'], verbs: ['get', 'list'] }];
  await expectCreated(api, `${rbac}/roles`, { metadata: { name: 'reader' }, rules });
  await expectCreated(api, `${rbac}/rolebindings`, {
    metadata: { name: 'readers' },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: 'reader' },
    subjects: [{ apiGroup: 'rbac.authorization.k8s.io', kind: 'Group', name: 'system:authenticated' }],
  });
  for (let i = 0; i < objects; i++) {
    await expectCreated(api, COLLECTION, {
      metadata: { name: `object-${i}` },
      data: { text: 'x'.repeat(OBJECT_BYTES) },
    });
  }
}

async function expectCreated(api: Api, path: string, body: unknown): Promise<void> {
  const { code, text } = await api.post(path, body);
  if (code !== 201) throw new Error(text);
}

async function measure(kubeconfig: string): Promise<Measured> {
  const api = new Api(kubeconfig);
  await quietUser(api, RISE_MS);
  const idle = percentile(await quietUser(api, seconds * 1000));
  const workerData: Flood = { kubeconfig, path: COLLECTION, user: 'flooder', connections };
  const flood = new Worker(join(import.meta.dirname, 'flood.ts'), { workerData });
  const over = new Promise<Answers>((resolve, reject) => flood.once('message', resolve).once('error', reject));
  over.catch(() => undefined);
  await sleep(RISE_MS);
  const flooded = percentile(await quietUser(api, seconds * 1000));
  flood.postMessage('stop');
  return { idle, flooded, lists: await over };
}

/** A user who reads one object after another; the ms that each took. */
async function quietUser(api: Api, forMs: number): Promise<number[]> {
  const took: number[] = [];
  const end = performance.now() + forMs;
  for (let i = 0; performance.now() < end; i++) {
    const started = performance.now();
    const { code, text } = await api.get(`${COLLECTION}/object-${i % objects}`, {
      headers: { 'Impersonate-User': 'quiet' },
    });
    if (code !== 200) throw new Error(text);
    took.push(performance.now() - started);
  }
  return took;
}

function sorted(numbers: readonly number[]): number[] {
  return [...numbers].sort((a, b) => a - b);
}

function percentile(numbers: readonly number[]): number {
  return sorted(numbers)[Math.floor(numbers.length * 0.99)]!;
}
