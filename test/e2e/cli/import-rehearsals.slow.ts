/** Copies seeded clusters from the reference, and makes the same changes on both. `SEED` is the first seed. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { parse } from 'yaml';
import { Client } from '../../../src/cli/shared/client.ts';
import { readKubeconfig } from '../../../src/cli/shared/kubeconfig.ts';
import { projectFile } from '../../../src/local/project.ts';
import { pause, type Tree } from '../api.ts';
import { clientOf, copy, folder, run, succeeded, useServer } from './import-server.ts';
import { GATE, listOf, POOL_SIZE, Site } from './rehearsal-site.ts';
import { launch, type Running } from './run.ts';

const sites = Array.from({ length: 16 }, (_, index) => new Site(Number(process.env.SEED ?? 1) + index, index));
const POLL = { timeout: 180_000, interval: 2_000 };
/** Longer than the reference's scheduler backs off and its binder waits. */
const QUIET_MS = 16_000;
const KUBECONFIG = join(folder, 'reference/admin.kubeconfig');
const seen = new Set<string>();
let reference: Running;
let source: Client;

useServer();

const idOf = ({ metadata }: Tree): string => `${metadata.namespace}/${metadata.name}`;
const isTrue = ({ status }: Tree, type: string): boolean =>
  status.conditions?.some((one: Tree) => one.type === type && one.status === 'True') ?? false;

async function workloadsOf(client: Client, prefix = 'seed-'): Promise<Record<string, string>> {
  const lists = await Promise.all(
    ['deployments', 'statefulsets', 'daemonsets'].map((one) => listOf(client, `/apis/apps/v1/${one}`)),
  );
  const stateOf = ({ metadata, spec, status }: Tree): string => {
    const counts = [
      status.replicas ?? status.currentNumberScheduled,
      status.readyReplicas ?? status.numberReady,
      status.updatedReplicas ?? status.updatedNumberScheduled,
    ];
    const isReady =
      status.observedGeneration === metadata.generation &&
      counts.every((count = 0) => count === (spec.replicas ?? status.desiredNumberScheduled));
    return `${isReady ? 'ready' : 'stuck'} with ${counts[1] ?? 0}`;
  };
  return Object.fromEntries(
    lists
      .flat()
      .filter((one) => idOf(one).startsWith(prefix))
      .map((one) => [idOf(one), stateOf(one)]),
  );
}

const stuckIn = async (client: Client, prefix?: string): Promise<string[]> =>
  Object.entries(await workloadsOf(client, prefix))
    .flatMap(([id, state]) => (state.startsWith('stuck') ? [id] : []))
    .sort();

const untilReady = (client: Client, prefix?: string): Promise<void> =>
  vi.waitFor(async () => expect(await stuckIn(client, prefix)).toEqual([]), POLL);

const podsOf = async (client: Client, prefix = 'seed-'): Promise<string[]> =>
  (await listOf(client, '/api/v1/pods'))
    .map((pod) => `${idOf(pod)} ${pod.metadata.uid} ${pod.spec.nodeName} ${pod.status.podIP} ${isTrue(pod, 'Ready')}`)
    .filter((line) => line.startsWith(prefix));

async function settle(client: Client): Promise<void> {
  for (let [last, since] = ['', Date.now()]; Date.now() - since < QUIET_MS; await pause(2_000)) {
    const state = JSON.stringify([await podsOf(client), await workloadsOf(client)]);
    if (state !== last) [last, since] = [state, Date.now()];
  }
}

/** Writes each object back in a dry run, and returns how many there are. */
async function validate(client: Client): Promise<number> {
  const { groups } = await client.json<Tree>('GET', '/apis');
  let count = 0;
  for (const base of ['/api/v1', ...groups.map((group: Tree) => `/apis/${group.preferredVersion.groupVersion}`)])
    for (const { name, verbs } of (await client.json<Tree>('GET', base)).resources) {
      if (!verbs.includes('list') || !verbs.includes('patch') || base.includes('events')) continue;
      for (const { metadata } of await listOf(client, `${base}/${name}`)) {
        const path = `${base}${metadata.namespace ? `/namespaces/${metadata.namespace}` : ''}/${name}/${metadata.name}`;
        await client.json('PATCH', `${path}?dryRun=All`, { metadata: { annotations: { checked: '' } } });
        count++;
      }
    }
  return count;
}

async function copyAs(name: string, flags: string, kubeconfig = readFileSync(KUBECONFIG, 'utf8')): Promise<Client> {
  const { stderr } = await succeeded(copy({ kubeconfig }, `${name} --rate-limit=10000${flags}`));
  expect(stderr).not.toMatch(/cannot be stored|scheduled again/);
  return clientOf(name);
}

async function failuresIn(cluster: string): Promise<{ code: number | null; explained: string[] }> {
  const { code, stdout } = await run(`cluster check ${cluster} -o json`).ended;
  const explained = JSON.parse(stdout).notReady.filter(({ causes }: Tree) => causes.length > 0);
  return { code, explained: explained.map((metadata: Tree) => idOf({ metadata })).sort() };
}

beforeAll(async () => {
  const nodes = sites.length * POOL_SIZE;
  reference = launch(
    [projectFile('test/reference/cluster.sh'), join(folder, 'reference'), '16443', String(nodes)],
    folder,
    process.env,
  );
  await reference.printed('Ready');
  source = new Client(readKubeconfig(KUBECONFIG));
  const isUsable = (node: Tree): boolean => isTrue(node, 'Ready') && !node.spec.taints;
  await vi.waitUntil(async () => (await listOf(source, '/api/v1/nodes')).filter(isUsable).length === nodes, POLL);
  await source.json('POST', '/apis/scheduling.k8s.io/v1/priorityclasses', { metadata: { name: 'normal' }, value: 0 });
  await Promise.all(sites.map((site) => site.build(source)));
  await untilReady(source, 'other-');
  await Promise.all(sites.map((site) => site.deploy(source)));
  await settle(source);
  for (const { metadata, status } of await listOf(source, '/api/v1/pods?labelSelector=app=gated')) {
    const conditions = [...status.conditions, { type: GATE, status: 'True' }];
    await source.json('PATCH', `/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}/status`, {
      status: { conditions },
    });
  }
  await untilReady(source);
}, 600_000);

afterAll(() => reference.stop());

test("a namespace administrator's copy is valid, keeps its pods and rolls out", async () => {
  const { namespace } = sites[0]!;
  await source.json('POST', `/apis/rbac.authorization.k8s.io/v1/namespaces/${namespace}/rolebindings`, {
    metadata: { name: 'dev' },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'admin' },
    subjects: [{ kind: 'User', name: 'dev' }],
  });
  const config = parse(readFileSync(KUBECONFIG, 'utf8'));
  config.users[0].user.as = 'dev';
  const client = await copyAs('own', ` --namespaces=${namespace}`, JSON.stringify(config));
  await settle(client);
  expect(await podsOf(client)).toEqual(expect.arrayContaining(await podsOf(source, `${namespace}/`)));
  expect(await validate(client)).toBeGreaterThan(100);
  for (const path of [
    'deployments/sized',
    'deployments/pinned',
    'statefulsets/zonal',
    'statefulsets/local',
    'daemonsets/agent',
  ])
    await client.json('PATCH', `/apis/apps/v1/namespaces/${namespace}/${path}`, {
      spec: { template: { metadata: { annotations: { version: '2' } } } },
    });
  await untilReady(client);
});

// Later rounds copy a cluster that already has cordoned nodes and stuck workloads.
test.each([1, 2, 3, 4])('round %i: a whole copy and one of some namespaces end up like the source', async (round) => {
  const names = [`whole-${round}`, `part-${round}`];
  const copies = [
    await copyAs(names[0]!, ''),
    await copyAs(names[1]!, ` --namespaces=${sites.map((site) => site.namespace)}`),
  ];
  const before = await workloadsOf(source);
  await Promise.all(copies.map(settle));
  for (const client of copies) {
    expect(await podsOf(client)).toEqual(await podsOf(source));
    expect(await workloadsOf(client)).toEqual(before);
  }
  if (round === 1 || round === 4) expect(await validate(copies[round === 1 ? 0 : 1]!)).toBeGreaterThan(1_000);

  const changes = sites.map((site) => site.nextChange());
  const story = changes.map(({ name }, i) => `${sites[i]!.namespace}: ${name}`).join(', ');
  const [theirs, ...ours] = await Promise.all(
    [source, ...copies].map((client) => Promise.all(changes.map((one) => one.apply(client)))),
  );
  expect(ours, story).toEqual([theirs, theirs]);
  await Promise.all([source, ...copies].map(settle));
  expect(await listOf(source, '/api/v1/pods?fieldSelector=spec.nodeName=,status.phase=Running')).toEqual([]);
  for (const client of copies) expect(await workloadsOf(client), story).toEqual(await workloadsOf(source));

  const stuck = await stuckIn(source);
  // A new pod beside ready ones of its version counts as waiting, until its time to become ready is over.
  await expect.poll(() => failuresIn(names[0]!), POLL).toEqual({ code: 1, explained: stuck });
  for (const [index, { name }] of changes.entries()) {
    const breaks = stuck.some((id) => id.startsWith(`${sites[index]!.namespace}/`) && before[id]!.startsWith('ready'));
    seen.add(`${name.split(' ')[0]} ${breaks ? 'breaks' : 'passes'}`);
  }
  console.log(`round ${round}: ${stuck.length} of ${Object.keys(before).length} workloads are stuck`);
  for (const name of names) await succeeded(run(`cluster delete ${name}`));
});

test('the changes included harmful and harmless ones', () => {
  expect([...seen]).toEqual(
    expect.arrayContaining([
      'drain breaks',
      'scale breaks',
      'scale passes',
      'upgrade breaks',
      'upgrade passes',
      'delete passes',
    ]),
  );
});
