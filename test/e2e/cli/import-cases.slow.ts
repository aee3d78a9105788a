/** The slower cases of `cluster create --from-kubeconfig` with a mock source. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import {
  clientOf,
  clusterNamed,
  copy,
  failure,
  folder,
  namesAt,
  POLL,
  run,
  succeeded,
  useServer,
} from './import-server.ts';
import { configMaps, type Item, item, refuse, startSource, uidOf } from './import-source.ts';

const SHOP = '/api/v1/namespaces/shop';
const JOBS = '/apis/batch/v1/namespaces/shop/jobs';

useServer();

/** Prints token-1, then token-2, and so on. */
const PLUGIN = `const fs = require('node:fs');
fs.appendFileSync('plugin-runs', 'x');
const status = { token: 'token-' + fs.statSync('plugin-runs').size };
console.log(JSON.stringify({ apiVersion: 'client.authentication.k8s.io/v1', kind: 'ExecCredential', status }));`;

test('reads the chosen context, and runs its credential plugin again when the token expires', async () => {
  const [current, chosen] = [await startSource({}), await startSource({ 'v1 configmaps': configMaps(300) })];
  const config = JSON.parse(current.kubeconfig);
  const exec = { apiVersion: 'client.authentication.k8s.io/v1', command: process.execPath, args: ['plugin.cjs'] };
  config.clusters.push({ ...JSON.parse(chosen.kubeconfig).clusters[0], name: 'cloud' });
  config.users.push({ name: 'cloud', user: { exec } });
  config.contexts.push({ name: 'cloud', context: { cluster: 'cloud', user: 'cloud' } });
  const source = { kubeconfig: JSON.stringify(config) };
  let valid = 'token-1';
  chosen.fault = ({ searchParams }, response) => {
    if (searchParams.has('continue')) valid = 'token-2';
    return response.req.headers.authorization !== `Bearer ${valid}` && refuse(response, 401);
  };
  expect(await failure(copy(source, 'cloud --from-context missing'))).toMatch(/context.*missing/);
  writeFileSync(join(folder, 'plugin.cjs'), 'process.exit(3)');
  expect(await failure(copy(source, 'cloud --from-context cloud'))).toContain('failed with exit code 3');

  writeFileSync(join(folder, 'plugin.cjs'), PLUGIN);
  const { stdout, stderr } = await succeeded(copy(source, 'cloud --from-context cloud'));
  expect(readFileSync(join(folder, 'plugin-runs'), 'utf8')).toBe('xx');
  expect(stdout + stderr).not.toContain('token-');
  expect(current.requests).toEqual([]);
  const names = await namesAt(await clientOf('cloud'), `${SHOP}/configmaps`);
  expect(names.filter((name) => name.startsWith('map-'))).toHaveLength(300);
});

const service = (id: string, clusterIPs: string[]): Item => {
  const ipFamilies = clusterIPs.map((ip) => (ip.includes(':') ? 'IPv6' : 'IPv4'));
  return item(id, { spec: { clusterIP: clusterIPs[0], clusterIPs, ipFamilies, ports: [{ port: 443 }] } });
};

test.each([
  { name: 'inferred', range: 'fd00:1::/112,10.96.0.0/24', flags: '', cidrs: [] },
  { name: 'filtered', range: 'fd00:1::/112,10.96.0.0/24', flags: ' --namespaces shop', cidrs: [] },
  { name: 'declared', range: 'fd00:1::/108,10.96.0.0/12', flags: '', cidrs: ['fd00:1::/108', '10.96.0.0/12'] },
])('keeps IPv6 as the primary family when the Service range is $name', async ({ name, range, flags, cidrs }) => {
  const source = await startSource({
    'v1 namespaces': [item('shop', { status: { phase: 'Active' } })],
    'v1 services': [
      service('default/kubernetes', ['fd00:1::1']),
      service('shop/legacy', ['10.96.0.9']),
      service('shop/web', ['fd00:1::9']),
    ],
    'v1 pods': [item('shop/web', { spec: { containers: [{ name: 'web', image: 'web' }] } })],
    'networking.k8s.io/v1 servicecidrs': cidrs.length === 0 ? [] : [item('kubernetes', { spec: { cidrs } })],
  });
  await succeeded(copy(source, name + flags));
  expect((await clusterNamed(name))!.spec.settings?.serviceClusterIPRange).toBe(range);
  const client = await clientOf(name);
  const create = (spec: object): Promise<unknown> =>
    client.json('POST', `${SHOP}/services`, { metadata: { name: 'new' }, spec: { ...spec, ports: [{ port: 1 }] } });
  await expect(create({ clusterIP: 'fd00:1::9' })).rejects.toThrow('already allocated');
  expect(await create({})).toMatchObject({ spec: { clusterIP: expect.stringMatching(/^fd00:1::/) } });
  await expect
    .poll(() => client.json('GET', `${SHOP}/pods/web`), POLL)
    .toMatchObject({ status: { phase: 'Running', podIP: expect.stringContaining(':') } });
});

const POD_SPEC = { restartPolicy: 'Never', containers: [{ name: 'main', image: 'main' }] };
const ENDED = '2024-01-01T00:01:00Z';

const pod = (name: string, phase: string, metadata: object = {}, spec: object = {}): Item =>
  item(
    `shop/${name}`,
    { spec: { ...POD_SPEC, nodeName: 'real', ...spec }, status: { phase, message: 'of the source' } },
    metadata,
  );
const controlledBy = (apiVersion: string, kind: string, name: string): object => ({
  labels: { job: name },
  ownerReferences: [{ apiVersion, kind, name, uid: uidOf(name), controller: true }],
});
const ofJob = (name: string): object => controlledBy('batch/v1', 'Job', name);
const ended = (type: string): object => ({ conditions: [{ type, status: 'True', lastTransitionTime: ENDED }] });
const job = (name: string, status: object): Item =>
  item(`shop/${name}`, {
    spec: {
      manualSelector: true,
      selector: { matchLabels: { job: name } },
      template: { metadata: { labels: { job: name } }, spec: POD_SPEC },
    },
    status: { startTime: '2024-01-01T00:00:00Z', ...status },
  });

test('finished pods and Jobs do not run again, and unfinished ones do', async () => {
  const room = { cpu: '4', memory: '8Gi' };
  const pinned = { 'kubernetes.io/hostname': 'real' };
  const complete = { succeeded: 1, completionTime: ENDED, ...ended('Complete') };
  const finishedJobs = [
    job('cleaned', complete),
    job('done', complete),
    job('failed', { failed: 1, ...ended('Failed') }),
    job('raced', complete),
  ];
  const finishedPods = [
    pod('bare', 'Succeeded'),
    pod('done-1', 'Succeeded', ofJob('done')),
    pod('failed-1', 'Failed', ofJob('failed')),
  ];
  const source = await startSource({
    'v1 nodes': [item('real', { status: { capacity: room, allocatable: room } }, { labels: pinned })],
    'v1 pods': [
      ...finishedPods,
      pod('agent-1', 'Running', controlledBy('apps/v1', 'DaemonSet', 'agent')),
      pod('pinned', 'Running', {}, { restartPolicy: 'Always', nodeSelector: pinned }),
      pod('raced-1', 'Running', ofJob('raced')),
      pod('running-1', 'Running', { ...ofJob('running'), finalizers: ['batch.kubernetes.io/job-tracking'] }),
    ],
    'batch/v1 jobs': [...finishedJobs, job('running', { active: 1 })],
  });
  const { stderr } = await succeeded(copy(source, 'jobs'));
  expect(stderr.split('\n').filter((line) => line.startsWith('Not'))).toEqual([
    'Not copied: pods whose Jobs finished while the source was read: Pod shop/raced-1',
  ]);
  const client = await clientOf('jobs');
  const get = (path: string): Promise<Item> => client.json('GET', path);
  await expect.poll(() => get(`${SHOP}/pods/pinned`), POLL).toMatchObject({ status: { phase: 'Running' } });
  await expect.poll(() => get(`${JOBS}/running`), POLL).toHaveProperty('status.completionTime');
  expect(await namesAt(client, `${SHOP}/pods`)).toEqual([
    'agent-1',
    'bare',
    'done-1',
    'failed-1',
    'pinned',
    'running-1',
  ]);
  for (const { metadata, status } of finishedJobs)
    expect((await get(`${JOBS}/${metadata.name}`)).status).toMatchObject(status as object);
  for (const { metadata, status } of finishedPods)
    expect(await get(`${SHOP}/pods/${metadata.name}`)).toMatchObject({ spec: { nodeName: 'real' }, status });
});

test('nodes and unready pods stay as they are, and the summary lists foreign finalizers', async () => {
  const room = { cpu: '4', pods: '10' };
  const ready = (status: string, reason?: string): object => ({ conditions: [{ type: 'Ready', status, reason }] });
  const node = (name: string, status: object): Item => item(name, { status: { capacity: room, ...status } });
  const pulling = { name: 'main', image: 'main', state: { waiting: { reason: 'ImagePullBackOff' } } };
  const running = {
    name: 'main',
    image: 'docker.io/library/main:latest',
    containerID: 'containerd://1',
    restartCount: 2,
    ready: true,
    state: { running: { startedAt: ENDED } },
  };
  const pods = [
    {
      ...pod('init', '', {}, { restartPolicy: 'Always', initContainers: [{ name: 'i', image: 'i' }] }),
      status: {
        phase: 'Pending',
        ...ready('False'),
        initContainerStatuses: [{ name: 'i', state: { terminated: { exitCode: 1 } } }],
      },
    },
    {
      ...pod('shell', ''),
      status: { phase: 'Running', podIP: '192.0.2.1', ...ready('True'), containerStatuses: [running] },
    },
    { ...pod('stuck', ''), status: { phase: 'Pending', ...ready('False'), containerStatuses: [pulling] } },
  ];
  const service = { spec: { type: 'LoadBalancer', clusterIP: '10.0.0.9', ports: [{ port: 80, nodePort: 30080 }] } };
  const source = await startSource({
    'v1 nodes': [
      node('down', ready('Unknown', 'NodeStatusUnknown')),
      node('real', ready('True')),
      node('simulated-0', ready('True')),
    ],
    'v1 pods': pods,
    'v1 services': [item('shop/web', service, { finalizers: ['service.kubernetes.io/load-balancer-cleanup'] })],
    'v1 configmaps': [item('shop/held', {}, { finalizers: ['example.com/hold'] })],
  });
  const { stderr } = await succeeded(copy(source, 'kept'));
  expect(stderr.split('\n').filter((line) => line.includes('finalizer'))).toEqual([
    expect.stringMatching(/example.com\/hold.*ConfigMap shop\/held$/),
  ]);
  const client = await clientOf('kept');
  await client.json('DELETE', `${SHOP}/services/web`);
  await expect.poll(() => namesAt(client, `${SHOP}/services`), POLL).toEqual([]);
  const { code, stdout } = await run('cluster check kept').ended;
  expect(code).toBe(1);
  expect(stdout.trimEnd().split('\n')).toEqual([
    'Not ready: Pod shop/init (not ready)',
    '  Error: container i exited with code 1',
    'Not ready: Pod shop/stuck (not ready)',
    '  ImagePullBackOff',
    expect.stringMatching(/^Simulated: No container runs/),
  ]);
  expect(await client.json('GET', `${SHOP}/pods/shell`)).toMatchObject({
    status: { podIP: '192.0.2.1', containerStatuses: [running] },
  });
  expect(await client.json('GET', '/api/v1/nodes/down')).toMatchObject({
    status: ready('Unknown', 'NodeStatusUnknown'),
  });

  // A deleted node is not replaced, also not in a clone.
  await client.json('DELETE', '/api/v1/nodes/down');
  await succeeded(run('cluster create larger --from kept --simulated-nodes 4'));
  const clone = await clientOf('larger');
  await expect.poll(() => namesAt(clone, '/api/v1/nodes'), POLL).toEqual(['real', 'simulated-0', 'simulated-3']);
  await succeeded(copy(source, 'smaller --simulated-nodes 1'));
  expect(await namesAt(await clientOf('smaller'), '/api/v1/nodes')).toEqual(['real']);
});

test('a copy stays closed until a flag of its own opens it, and its snapshot fits only an offline cluster', async () => {
  await succeeded(copy(await startSource({ 'v1 configmaps': configMaps(1) }), 'closed'));
  const anonymous = (await clientOf('closed')).withCredentials({});
  writeFileSync(
    join(folder, 'auth.json'),
    '{"apiVersion":"apiserver.config.k8s.io/v1","kind":"AuthenticationConfiguration"}',
  );
  await succeeded(run('cluster update closed --authentication-config auth.json'));
  await expect(anonymous.json('GET', '/version')).rejects.toThrow('401');
  await succeeded(run('cluster update closed --reset-settings'));
  expect((await clusterNamed('closed'))!.spec.settings).toMatchObject({ offline: true, skipSimulatedWebhooks: true });
  await expect(anonymous.json('GET', '/version')).rejects.toThrow('401');
  await succeeded(run('cluster update closed --anonymous-auth=true'));
  await expect.poll(() => anonymous.json('GET', '/version'), POLL).toHaveProperty('gitVersion');

  await succeeded(run('snapshot save closed closed.snapshot'));
  await succeeded(run('cluster create online'));
  expect(await failure(run('snapshot restore online closed.snapshot'))).toMatch(
    /update online --offline.*Nothing was restored/s,
  );
  await succeeded(run('cluster update online --offline'));
  await succeeded(run('snapshot restore online closed.snapshot'));
  expect(await namesAt(await clientOf('online'), `${SHOP}/configmaps`)).toContain('map-0');
  await expect((await clientOf('online')).withCredentials({}).json('GET', '/version')).rejects.toThrow('401');
});
