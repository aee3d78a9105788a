// Kills and pauses processes while compaction runs: rows are reused, indexes change, and the storage quota is reached and
// clears. kill.ts cannot cover these, because its checks need the whole history.
// usage: kill-storage.ts [--seconds N] [--seed N]
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { startLocalCluster } from '../support/local-cluster.ts';
import { type Answer, ApiClient, type ApiObject } from './client.ts';
import { Faults } from './faults.ts';
import { Random } from './random.ts';
import { runScenario } from './scenario.ts';
import { Tally } from './tally.ts';

const PODS = '/api/v1/namespaces/default/pods';
const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
const NAMES = Array.from({ length: 12 }, (_, i) => `pod-${i + 10}`);
const GROUPS = ['a', 'b', 'c'];
const QUOTA_MIB = 24;
const PATIENCE_MS = 90_000;

interface Pod extends ApiObject {
  spec: { nodeName: string };
}

const { values } = parseArgs({ options: { seconds: { type: 'string', default: '25' }, seed: { type: 'string' } } });
const seed = values.seed === undefined ? randomInt(2 ** 32) : Number(values.seed);
const random = new Random(seed);
const tally = new Tally();
const { verify } = tally;

console.log(`seed ${seed}`);
const cluster = await startLocalCluster([
  ...['--processes', '3', '--control-loops', 'none', '--disable-admission-plugins', 'ServiceAccount'],
  ...['--etcd-compaction-interval', '1s', '--quota-backend-bytes', `${QUOTA_MIB}Mi`],
]);
const api = new ApiClient(cluster.run().kubeconfig);
const faults = new Faults(cluster, random.fork());
await runScenario({ seed, cluster, api, faults, tally }, churn, quota);

function differences(found: unknown, expected: unknown): string[] {
  const [a, b] = [JSON.stringify(found), JSON.stringify(expected)];
  return a === b ? [] : [`found ${a}, expected ${b}`];
}

function isFull({ body }: Answer): boolean {
  return body.includes('database space exceeded');
}

/** Repeats a request until its response is not a transient error. */
async function call(method: string, path: string, body?: object, isFinal = isFull): Promise<Answer> {
  for (const deadline = Date.now() + PATIENCE_MS; ; await sleep(200)) {
    const response = await api.call(method, path, body).catch(() => undefined);
    if (response !== undefined && (response.status < 429 || isFinal(response))) return response;
    if (Date.now() > deadline) throw new Error(`${method} ${path}: ${response?.body ?? 'no response'}`);
  }
}

/** Counts up in one pod and moves it between labels. Every write has a precondition, so a retry cannot count twice. */
async function count(name: string, own: Random, stop: AbortSignal): Promise<Pod> {
  const spec = { nodeName: own.pick(GROUPS), containers: [{ name: 'app', image: 'app' }] };
  let pod = { metadata: { name, resourceVersion: '' }, spec } as Pod;
  for (let n = 0; !stop.aborted; n++, await sleep(own.below(300))) {
    const metadata = { ...pod.metadata, labels: { group: own.pick(GROUPS) }, annotations: { n: String(n) } };
    const next = { ...pod, metadata };
    const written = await (n === 0 ? call('POST', PODS, next) : call('PUT', `${PODS}/${name}`, next));
    const { body } = written.status === 409 ? await call('GET', `${PODS}/${name}`) : written;
    pod = JSON.parse(body) as Pod;
    if (pod.metadata.annotations?.n !== String(n)) throw new Error(`${name} should be at ${n}: ${body}`);
  }
  return pod;
}

function versionsOf(pods: readonly Pod[]): string[] {
  return pods.map(({ metadata }) => `${metadata.name}@${metadata.resourceVersion}`);
}

async function list(query: string, token = ''): Promise<string[]> {
  const { metadata, items } = JSON.parse((await call('GET', `${PODS}?${query}&limit=2&continue=${token}`)).body);
  return [...versionsOf(items), ...(metadata.continue ? await list(query, metadata.continue) : [])];
}

async function churn(): Promise<void> {
  const { resourceVersion } = JSON.parse((await call('GET', PODS)).body).metadata;
  const atStart = `${PODS}?resourceVersion=${resourceVersion}&resourceVersionMatch=Exact`;
  const stop = new AbortController();
  const writers = Promise.all(NAMES.map((name) => count(name, random.fork(), stop.signal)));
  const shake = async () => {
    for (const deadline = Date.now() + PATIENCE_MS; (await call('GET', atStart)).status !== 410; await sleep(500))
      if (Date.now() > deadline) throw new Error('history is not compacted');
    for (const end = Date.now() + Number(values.seconds) * 1_000; Date.now() < end; await sleep(random.below(4_000)))
      await faults.next().run();
  };
  await Promise.race([shake(), writers]).finally(() => stop.abort());
  const pods = await writers;
  await faults.killReplicas();
  verify('every acknowledged write survives', differences(await list(''), versionsOf(pods)));
  for (const group of GROUPS) {
    const labelled = versionsOf(pods.filter(({ metadata }) => metadata.labels?.group === group));
    verify(`pods with label ${group}`, differences(await list(`labelSelector=group=${group}`), labelled));
    const bound = versionsOf(pods.filter(({ spec }) => spec.nodeName === group));
    verify(`pods of node ${group}`, differences(await list(`fieldSelector=spec.nodeName=${group}`), bound));
  }
}

async function quota(): Promise<void> {
  const large = (n: number) => ({ metadata: { name: `large-${n}` }, data: { value: 'x'.repeat(1_000_000) } });
  let created = 0;
  while (created < 2 * QUOTA_MIB && !isFull(await call('POST', CONFIG_MAPS, large(created)))) created++;
  verify('the quota rejects growth', differences(created > 0 && created < 2 * QUOTA_MIB, true));
  await faults.killReplicas();
  const statuses: number[] = [];
  for (let n = 0; n <= created; n++) statuses.push((await call('GET', `${CONFIG_MAPS}/large-${n}`)).status);
  verify('exactly the accepted objects survive', differences(statuses, [...Array(created).fill(200), 404]));
  await call('DELETE', CONFIG_MAPS);
  await faults.killReplicas();
  // More than fits beside the deleted objects, unless their rows are freed.
  const again: number[] = [];
  for (let n = created; n < QUOTA_MIB + 4; n++)
    again.push((await call('POST', CONFIG_MAPS, large(n), () => false)).status);
  verify('the quota clears after a crash', again.filter((status) => status !== 201 && status !== 409).map(String));
}
