/** Runs the commands of docs/import.md against a real control plane that holds other projects' manifests. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Client } from '../../../src/cli/shared/client.ts';
import { readKubeconfig } from '../../../src/cli/shared/kubeconfig.ts';
import { projectFile } from '../../../src/local/project.ts';
import { findHelm } from '../../edge/acceptance/helm.ts';
import { codeBlocksOf, readPage } from '../../support/markdown.ts';
import { manifestPath } from '../../upstream/manifests/cache.ts';
import { MANIFEST_NAMES } from '../../upstream/manifests/sources.ts';
import { gunwale, launch, outputOf, type Running } from './run.ts';

const folder = mkdtempSync(join(tmpdir(), 'gunwale-'));
const POLL = { timeout: 120_000, interval: 1_000 };
const PASSWORD = 'hunter2-of-production';
const APPLICATION = manifestPath('microservices-demo.yaml');
const [COPY, HELM, UPGRADE] = codeBlocksOf(readPage('docs/import.md')).map(({ text }) => text);
const PRELUDE = `gunwale() { "${process.execPath}" "${projectFile('src/cli/gunwale.mjs')}" "$@"; }
helm() { command "${findHelm()}" "$@"; }`;
const servers: Running[] = [];

const CHART = {
  'Chart.yaml': 'apiVersion: v2\nname: shop\nversion: 1.0.0',
  'values.yaml': 'image: shop:1',
  'templates/all.yaml': `apiVersion: v1
kind: Secret
metadata: {name: db}
stringData: {password: "{{ .Values.password }}"}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec: {containers: [{name: shop, image: "{{ .Values.image }}"}]}`,
};

function write(path: string, content: string): void {
  mkdirSync(dirname(join(folder, path)), { recursive: true });
  writeFileSync(join(folder, path), content);
}

const shell = (script: string): Promise<string> =>
  outputOf(launch(['bash', '-euc', `${PRELUDE}\n${script}`], folder, { KUBECONFIG: 'prod.kubeconfig' }));
const kubectl = (cluster: string, args: string): Promise<string> =>
  shell(`kubectl --kubeconfig ${cluster}.kubeconfig ${args}`);

/** All but what nodes, the server and time produce. */
const KINDS =
  'crd,ns,deploy,rs,sts,controllerrevisions,jobs,svc,sa,cm,secrets,roles,rolebindings,clusterroles,validatingwebhookconfigurations,gatewayclasses,pods';
const identities = async (cluster: string): Promise<string[]> =>
  (
    await kubectl(
      cluster,
      `get ${KINDS} -A -o 'jsonpath={range .items[*]}{.kind} {.metadata.namespace}/{.metadata.name} {.metadata.uid} {.metadata.ownerReferences[*].uid}{"\\n"}{end}'`,
    )
  )
    .split('\n')
    .filter((line) => !line.includes('sh.helm.release'));
const readyReplicas = (cluster: string): Promise<string> =>
  kubectl(
    cluster,
    `get deploy,sts -A -o 'jsonpath={range .items[*]}{.metadata.name} {.status.readyReplicas}/{.spec.replicas}{"\\n"}{end}'`,
  );
const addApplication = (namespace: string): Promise<string> => shell(`kubectl apply -n ${namespace} -f ${APPLICATION}`);

/** The sizes of a new copy, and the peak resident memory of the command. */
async function measuredCopy(name: string): Promise<{ objects: number; bytes: number; peakMiB: number }> {
  write('peak.cjs', `process.on('exit', () => console.error('peak', process.resourceUsage().maxRSS));`);
  // With room to spare, V8 lets garbage pile up in the longer run.
  const heap = '--max-old-space-size=96 --max-semi-space-size=4';
  const env = { NODE_OPTIONS: `${heap} --require ${join(folder, 'peak.cjs')}` };
  const startedAt = Date.now();
  const { code, stderr } = await gunwale(['cluster', 'create', name, '--from-kubeconfig=prod.kubeconfig'], folder, env)
    .ended;
  const seconds = (Date.now() - startedAt) / 1000;
  expect(code, stderr).toBe(0);
  expect(stderr).not.toMatch(/Not read:|cannot be stored|lacks are dropped/);
  await shell(`gunwale snapshot save ${name} ${name}.snapshot`);
  const figures = {
    objects: Number(/Restored (\d+)/.exec(stderr)![1]),
    bytes: statSync(join(folder, `${name}.snapshot`)).size,
    peakMiB: Math.max(...[...stderr.matchAll(/^peak (\d+)$/gm)].map(([, kiB]) => Number(kiB) >> 10)),
  };
  console.log(name, { ...figures, seconds }, stderr);
  return figures;
}

beforeAll(async () => {
  const reference = join(folder, 'reference');
  servers.push(
    launch([projectFile('test/reference/cluster.sh'), reference, '16443', '4'], folder, process.env),
    gunwale(['start', '--port=0', '--replicas=1'], folder),
  );
  await Promise.all(servers.map((server) => server.printed('Ready')));
  write('prod.kubeconfig', readFileSync(join(reference, 'admin.kubeconfig'), 'utf8'));
  for (const [path, content] of Object.entries(CHART)) write(`chart/${path}`, content);
  await shell(`helm install shop ./chart --namespace shop --create-namespace --set password=${PASSWORD} --wait`);
  // Gatekeeper's webhook has no running pod, so once it is installed no namespace can be created.
  await shell('for name in demo demo-{0..8}; do kubectl create namespace $name; done');
  const last = 'gatekeeper.yaml';
  await addApplication('demo');
  await shell('kubectl label nodes --all ingress-ready=true kubernetes.io/os=linux --overwrite');
  for (const name of [
    ...MANIFEST_NAMES.filter((one) => one !== last && manifestPath(one) !== APPLICATION),
    last,
  ] as const) {
    const namespace = /argo|guestbook/.test(name) ? basename(name, '.yaml') : '';
    if (namespace !== '') await shell(`kubectl create namespace ${namespace}`);
    await shell(`kubectl apply --server-side --namespace=${namespace} -f ${manifestPath(name)}`);
  }
  await shell('kubectl wait --for=condition=Available deployments --all --all-namespaces --timeout=120s');
});

afterAll(async () => {
  await Promise.all(servers.map((server) => server.stop()));
  rmSync(folder, { recursive: true, force: true });
});

test('a copy has the same objects, runs its workloads and can be upgraded', async () => {
  expect(await shell(COPY!)).toContain('argocd-server');
  await expect.poll(() => readyReplicas('rehearsal'), POLL).toBe(await readyReplicas('prod'));
  const [source, copy] = [await identities('prod'), new Set(await identities('rehearsal'))];
  expect(source.length).toBeGreaterThan(300);
  expect(source.filter((line) => !copy.has(line))).toEqual([]);
  expect(
    [...copy].filter((line) => /^(Pod|ReplicaSet|ControllerRevision) /.test(line) && !source.includes(line)),
  ).toEqual([]);
  expect(await kubectl('rehearsal', 'get secrets -A -o json')).not.toContain(btoa(PASSWORD));

  const token = (await kubectl('prod', 'create token default')).trim();
  await expect(kubectl('rehearsal', `--token ${token} get namespaces`)).rejects.toThrow('logged in');
  await shell(UPGRADE!);
  expect(await kubectl('rehearsal', 'version')).toContain('Server Version: v1.37');
});

test('a Helm upgrade runs on the copy and not on the source', async () => {
  write('chart/values.yaml', 'image: shop:2');
  expect(await shell(HELM!)).toContain('REVISION: 2');
  const images = (cluster: string): Promise<string> =>
    kubectl(cluster, `get pods -n shop -o 'jsonpath={.items[*].spec.containers[0].image}'`);
  await expect.poll(() => images('shop'), POLL).toBe('shop:2 shop:2');
  expect(await images('prod')).toBe('shop:1 shop:1');
});

test('ten times the objects and bytes take about the same memory', async () => {
  const small = await measuredCopy('small');
  for (let i = 0; i < 9; i++) await addApplication(`demo-${i}`);
  const source = new Client(readKubeconfig(join(folder, 'prod.kubeconfig')));
  const data = { padding: 'x'.repeat(Math.ceil(small.bytes / small.objects)) };
  const fill = async (namespace: string): Promise<void> => {
    for (let i = 0; i < small.objects; i++)
      await source.json('POST', `/api/v1/namespaces/${namespace}/configmaps`, { metadata: { name: `map-${i}` }, data });
  };
  await Promise.all(Array.from({ length: 9 }, (_, i) => fill(`demo-${i}`)));
  const large = await measuredCopy('large');
  expect(large.objects).toBeGreaterThan(10 * small.objects);
  expect(large.bytes).toBeGreaterThan(10 * small.bytes);
  expect(large.peakMiB).toBeLessThan(1.3 * small.peakMiB);
});
