import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CLUSTERS_PATH } from '../../src/apiserver/tenants/cluster-resource.ts';
import { type Api, type Tree, until } from '../e2e/api.ts';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';
import { RELEASE_0_1_0, releaseFolder } from '../support/release.ts';
import { ClusterApi, CORE, command, populate } from './support.ts';

let server: StartedCluster;
let release: string;
let port: number;

const fileOf = (name: string): string => join(server.folder, `${name}.kubeconfig`);
const apiOf = (name: string): Api => new ClusterApi(fileOf(name));
const minorOf = async (name: string): Promise<string> => (await apiOf(name).get('/version')).json.minor;
const change = (name: string, version: string): Promise<string> =>
  command(server, ['cluster', 'update', name, `--kubernetes-version=${version}`]);

async function restart(root?: string, ...flags: string[]): Promise<void> {
  server = await startLocalCluster(['--port', String(port), ...flags], server.folder, root);
}

async function switchTo(root?: string, ...flags: string[]): Promise<void> {
  await server.stop();
  await restart(root, ...flags);
}

beforeAll(async () => {
  release = releaseFolder(RELEASE_0_1_0);
  server = await startLocalCluster([], undefined, release);
  ({ port } = server.run());
  for (const name of ['shop', 'stays']) {
    await command(server, ['cluster', 'create', name], release);
    writeFileSync(fileOf(name), await command(server, ['cluster', 'kubeconfig', name], release));
  }
  writeFileSync(fileOf('default'), readFileSync(server.run().kubeconfig));
  writeFileSync(fileOf('system'), readFileSync(join(server.folder, 'data/operator.kubeconfig')));
  await populate(apiOf('shop'));
  await switchTo();
});

afterAll(async () => {
  if (server?.child.exitCode === null) await server.stop();
  server?.remove();
});

test('the clusters of release 0.1.0 stay 1.36, and report it', async () => {
  const reported = async (): Promise<string> =>
    (await apiOf('system').get(CLUSTERS_PATH)).json.items.map(({ status }: Tree) => status.version).join();
  await until(async () => (await reported()) === '1.36,1.36,1.36,1.36', 'the version of every cluster');
  expect([await minorOf('default'), await minorOf('shop')]).toEqual(['36', '36']);
});

test('release 0.1.0 refuses a 1.37 cluster and its snapshot, and serves the others', async () => {
  await command(server, ['snapshot', 'save', 'shop', '1.36.snapshot']);
  await change('shop', '1.37');
  expect(await minorOf('shop')).toBe('37');
  await command(server, ['snapshot', 'save', 'shop', '1.37.snapshot']);
  await switchTo(release);
  const { code, text } = await apiOf('shop').get(`${CORE}/configmaps`);
  expect([code, text]).toEqual([503, expect.stringContaining('stored by a newer version of Gunwale')]);
  const restore = (file: string): Promise<string> => command(server, ['snapshot', 'restore', 'stays', file], release);
  await expect(restore('1.37.snapshot')).rejects.toThrow('format version 2');
  await restore('1.36.snapshot');
  expect((await apiOf('stays').get(`${CORE}/configmaps/large`)).code).toBe(200);
});

test('release 0.1.0 refuses a data folder whose default cluster is 1.37', async () => {
  await switchTo(undefined, '--kubernetes-version=1.37');
  await switchTo();
  expect(await minorOf('default')).toBe('37');
  await server.stop();
  await expect(restart(release)).rejects.toThrow('has format 4');
});

test('release 0.1.0 serves both again after a rollback', async () => {
  await restart(undefined, '--kubernetes-version=1.36');
  await change('shop', '1.36');
  await switchTo(release);
  expect([await minorOf('default'), await minorOf('shop')]).toEqual(['36', '36']);
  expect((await apiOf('shop').get(`${CORE}/configmaps/large`)).code).toBe(200);
  const roles = await apiOf('shop').get('/apis/rbac.authorization.k8s.io/v1/clusterroles');
  expect([roles.code, roles.text.includes('clustertrustbundles')]).toEqual([200, false]);
});
