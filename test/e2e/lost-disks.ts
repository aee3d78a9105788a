/** A server with a process per replica and three clusters, whose disks the tests lose or damage. */
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import type { ClusterObject } from '../../src/apiserver/tenants/cluster-resource.ts';
import { phaseOf } from '../../src/apiserver/tenants/conditions.ts';
import type { Client } from '../../src/cli/shared/client.ts';
import { clusterPath, systemClient } from '../../src/cli/shared/management.ts';
import { clusterUrl } from '../../src/cli/shared/target.ts';
import { gunwale } from '../support/agents.ts';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';

const NAMES = ['system', 'default', 'a'];
const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
export const POLL = { timeout: 30_000, interval: 100 };
const TOKEN = 'token-of-a';

let server: StartedCluster;
let flags: string[];

export const inData = (...names: string[]): string => join(server.folder, 'data', ...names);
export const system = (): Client => systemClient({ data: inData() });
export const clusterObject = (name: string): Promise<ClusterObject> => system().json('GET', clusterPath(name));

function client(name: string): Client {
  const operator = system().at(clusterUrl(server.run().url, name));
  return name === 'a' ? operator.withCredentials({ authorization: `Bearer ${TOKEN}` }) : operator;
}

export const read = (name: string): Promise<string> =>
  client(name)
    .json('GET', `${CONFIG_MAPS}/kept`)
    .then(() => 'kept', String);

export async function run(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await gunwale({ operatorKubeconfig: inData('operator.kubeconfig') }, ...args);
  if (code !== 0) throw new Error(stderr);
  return stdout;
}

export const inEach = (...args: string[]): Promise<string[]> =>
  Promise.all(NAMES.map((name) => run('replicas', ...args, '--cluster', name)));

export async function start(...extra: string[]): Promise<void> {
  flags = ['--processes', '3', ...extra];
  server = await startLocalCluster(flags);
  onTestFinished(() => server.stop().then(server.remove));
  const settings = { staticTokens: `${TOKEN},admin,,system:masters` };
  const object = { apiVersion: 'tenancy.gunwale.dev/v1', kind: 'Cluster', metadata: { name: 'a' }, spec: { settings } };
  await system().json('POST', clusterPath('a').replace(/\/a$/, ''), object);
  await expect.poll(async () => phaseOf(await clusterObject('a')), POLL).toBe('Ready');
  for (const name of NAMES) await client(name).json('POST', CONFIG_MAPS, { metadata: { name: 'kept' } });
}

export async function restart(meanwhile: () => void): Promise<void> {
  await server.stop();
  meanwhile();
  server = await startLocalCluster(flags, server.folder);
}

export const lose = (...folders: string[]): Promise<void> =>
  restart(() => {
    for (const folder of folders) rmSync(inData(folder), { recursive: true });
  });

export async function expectMembers(members: number[]): Promise<void> {
  for (const name of NAMES) {
    expect(await read(name), name).toBe('kept');
    await expect.poll(async () => (await clusterObject(name)).status?.members?.toSorted(), POLL).toEqual(members);
  }
  const record = JSON.parse(readFileSync(inData('cluster.json'), 'utf8'));
  expect([record.members.toSorted(), record.systemMembers.toSorted()]).toEqual([members, members]);
}

export async function recoverAndLoseAll(...extra: string[]): Promise<void> {
  await start(...extra);
  await lose('replica-1', 'replica-2');
  expect(server.output()).toContain('rebuild it from replica 3: gunwale replicas recover --data');
  await expect.poll(server.output, POLL).toContain('recover --cluster system');
  await Promise.all(['default', 'system'].map((name) => run('replicas', 'recover', '--yes', '--cluster', name)));
  expect(await read('a')).toContain('"gunwale replicas recover --cluster a"');
  await expect.poll(async () => phaseOf(await clusterObject('a')), POLL).toBe('StorageLost');
  await run('replicas', 'recover', '--yes', '--cluster', 'a');
  await expect.poll(async () => phaseOf(await clusterObject('a')), POLL).toBe('Ready');
  await expectMembers([3, 4, 5]);

  await lose('api', 'replica-1', 'replica-2', 'replica-3');
  expect(server.output()).toContain('No replica has its data');
  for (const name of NAMES) expect(await read(name), name).toContain('no replica has its data');
}
