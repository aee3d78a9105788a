/** `--isolate-clusters`, with faults planted in a copy of the tree. isolation.scenario.ts checks the unmodified bundle. */
import { rmSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { CLUSTERS_PATH } from '../../src/apiserver/tenants/cluster-resource.ts';
import { settingsKeys } from '../../src/apiserver/tenants/root-key.ts';
import { PAGE_HEADERS } from '../faults/edits/cluster-isolates.ts';
import { editedCheckout } from '../faults/edits/index.ts';
import { type Bundle, buildBundle } from './rig/bundle.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, named } from './rig/support/api.ts';
import { type ClusterClient, createCluster, type RigCluster, systemOf } from './rig/support/tenants.ts';

let copy: string;
let bundles: { shared: Bundle; isolated: Bundle };
let rig: Rig;
let alpha: RigCluster;
let beta: RigCluster;

const headerOf = async (cluster: ClusterClient, name: string, headers = {}): Promise<string | null> =>
  (await cluster.fetch('/version', { isolate: 0, headers })).headers.get(name);

const takeOver = async (cluster: ClusterClient, order: string | object, options = {}): Promise<string> => {
  const headers = { 'x-takeover': typeof order === 'string' ? order : JSON.stringify(order) };
  return (await cluster.fetch('/version', { headers, ...options })).text();
};

beforeAll(async () => {
  copy = editedCheckout('faulty-isolates');
  bundles = { isolated: await buildBundle(copy, true), shared: await buildBundle(copy) };
  const placement = { replicas: 1 as const, locations: ['wnam' as const] };
  rig = await startRig({ placement, regions: ['wnam'], versions: { planted: bundles.isolated } });
  [alpha, beta] = await Promise.all([createCluster(rig, 'alpha'), createCluster(rig, 'beta')]);
});
afterAll(async () => {
  await rig?.stop();
  rmSync(copy, { recursive: true, force: true });
});

it("keeps a change of module state in its cluster's isolate", async () => {
  expect(await headerOf(alpha, 'x-leaked', { 'x-plant': 'alpha' })).toBe('alpha');
  expect(await headerOf(alpha, 'x-leaked')).toBe('alpha');
  for (const other of [beta, rig, systemOf(rig)]) expect(await headerOf(other, 'x-leaked')).toBe('');
});

it("freezes the prototypes in a cluster's isolate and in the shared one", async () => {
  for (const cluster of [alpha, systemOf(rig)]) expect(await headerOf(cluster, 'x-frozen')).toBe('true');
});

it("gives an isolate its own settings key, and none of the deployment's secrets", async () => {
  const bytesOf = async (uid: string) => (await settingsKeys(rig.rootKey, uid))[0]!.slice(0, 8).join();
  for (const [cluster, uid] of [
    [alpha, alpha.uid],
    [rig, 'default'],
  ] as const) {
    const dump = await takeOver(cluster, 'dump', { token: rig.operatorToken });
    expect(dump).toContain(await bytesOf(uid));
    expect(dump).toMatch(/GUNWALE_PLACEMENT.*authorization/);
    const secrets = [
      rig.rootKey,
      rig.operatorToken,
      rig.bindings.EGRESS_KEY!,
      await bytesOf('system'),
      await bytesOf(beta.uid),
    ];
    for (const secret of secrets) expect(dump).not.toContain(secret);
  }
  expect((await rig.fetch(`${CORE}/secrets`, { token: rig.operatorToken })).status).toBe(200);
});

it('lets an isolate reach only its own objects', async () => {
  const targetsOf = (uid: string) => [
    { binding: 'REPLICA', name: `${uid}/main/1`, rpc: true },
    { binding: 'LOOPS', name: uid },
    { binding: 'TELEMETRY', name: `${uid}/telemetry` },
    { binding: 'TUNNEL', name: `${uid}/tunnel/a` },
  ];
  for (const target of targetsOf(alpha.uid)) expect(await takeOver(alpha, target), target.binding).toBe('reached');
  const foreign = [
    ...[beta.uid, 'system', 'default', `${alpha.uid}x`].flatMap(targetsOf),
    { binding: 'REPLICA', name: 'system/main/1' },
    { binding: 'LOOPS', name: alpha.uid, path: '/reconcile?name=alpha' },
    { binding: 'SNAPSHOTS', name: alpha.uid },
    { binding: 'PROCESS_STATS' },
  ];
  for (const target of foreign) expect(await takeOver(alpha, target), JSON.stringify(target)).toContain('may not call');
  expect(await takeOver(alpha, { url: rig.url })).toContain('not permitted to access the internet');
});

it('reports a failed isolate to its client, and passes its log on', async () => {
  expect(JSON.parse(await takeOver(alpha, 'crash'))).toMatchObject({
    code: 503,
    message: expect.stringContaining('cluster "alpha"'),
  });
  await takeOver(alpha, 'log');
  await expect.poll(() => rig.logs.filter(({ message }) => message.includes('planted line'))).toHaveLength(1);
});

it('replaces an isolate that keeps failing, and uses at most four ids', async () => {
  const isFirstAfter = async (crashes: number): Promise<boolean> => {
    for (let i = 0; i < crashes; i++) await takeOver(beta, 'crash', { isolate: 0 });
    return (await headerOf(beta, 'x-leaked')) === 'first';
  };
  await headerOf(beta, 'x-leaked', { 'x-plant': 'first' });
  const seen: boolean[] = [];
  for (const crashes of [1, 1, 2, 2, 2, 2]) seen.push(await isFirstAfter(crashes));
  expect(seen).toEqual([true, true, false, false, false, true]);
});

it("serves the controllers' calls in the isolate, and limits the CPU time of ordinary requests", async () => {
  await rig.resetCounts();
  await alpha.json('/api/v1/namespaces', { isolate: 0, body: named('fresh') });
  await alpha.json('/api/v1/namespaces', { isolate: 0 });
  const calls = (from: string) => rig.trace({ kind: 'isolate', from, to: `isolate:${alpha.uid}` });
  expect((await calls('worker-0')).map(({ cpuMs }) => cpuMs)).toEqual([10_000, undefined]);
  await expect
    .poll(async () => (await alpha.fetch('/api/v1/namespaces/fresh/serviceaccounts/default')).status)
    .toBe(200);
  expect((await calls(alpha.uid)).length).toBeGreaterThan(0);
});

it("sandboxes an isolate's own page, also when system passes it on", async () => {
  const { headers } = await alpha.fetch('/version', { headers: { 'x-takeover': 'page' } });
  expect(Object.keys(PAGE_HEADERS).filter((name) => headers.has(name))).toEqual([
    'content-type',
    'content-security-policy',
  ]);
  expect(headers.get('content-security-policy')).toMatch(/^sandbox (?![^,]*same-origin)/);
  const overview = await systemOf(rig).fetch(`${CLUSTERS_PATH}/alpha/overview`);
  expect([overview.headers.get('content-type'), await overview.text()]).toEqual([
    'text/plain; charset=utf-8',
    '<script></script>',
  ]);
});

it('stops the requests, streams and storage calls of an isolate that ignores its suspension', async () => {
  const suspend = (suspended: boolean) =>
    systemOf(rig).json(`${CLUSTERS_PATH}/beta`, {
      method: 'PATCH',
      headers: { 'content-type': 'application/merge-patch+json' },
      body: { spec: { suspended } },
    });
  const stream = await beta.fetch('/version', { headers: { 'x-takeover': 'stream' } });
  expect(stream.status).toBe(200);
  let isOpen = true;
  const end = () => (isOpen = false);
  stream.text().then(end, end);
  const storage = takeOver(beta, 'storage');
  await expect.poll(() => rig.logs.some(({ message }) => message.includes('planted socket'))).toBe(true);
  expect(isOpen).toBe(true);
  await suspend(true);
  expect(JSON.parse(await storage)).toEqual([expect.stringContaining('is suspended'), 'closed']);
  await expect.poll(() => takeOver(beta, 'page')).toContain('is suspended');
  await expect.poll(() => isOpen).toBe(false);
  expect((await alpha.fetch(`${CORE}/secrets`)).status).toBe(200);
  await suspend(false);
  await expect.poll(async () => (await beta.fetch(`${CORE}/secrets`)).status).toBe(200);
});

it('can be switched off and on, and without it the planted fault reaches every cluster', async () => {
  const path = `${CORE}/secrets`;
  const write = (name: string) => alpha.json(path, { body: named(name, { stringData: { key: name } }) });
  await write('isolated');
  await rig.redeploy({ bundle: bundles.shared });
  await write('shared');
  await headerOf(alpha, 'x-leaked', { 'x-plant': 'alpha' });
  for (const other of [beta, rig]) expect(await headerOf(other, 'x-leaked')).toBe('alpha');
  await rig.redeploy({ bundle: bundles.isolated });
  const { items } = await alpha.json<{ items: { data: { key: string } }[] }>(path);
  expect(items.map(({ data }) => atob(data.key))).toEqual(['isolated', 'shared']);
});
