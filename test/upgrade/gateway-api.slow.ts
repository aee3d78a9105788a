/** Release 0.4.0 does not know `gatewayApi`, and takes its CRDs for a user's. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import type { Tree } from '../e2e/api.ts';
import { startLocalCluster } from '../support/local-cluster.ts';
import { RELEASE_0_4_0, releaseFolder } from '../support/release.ts';
import { ClusterApi, command, crash, create } from './support.ts';

const PREVIOUS = releaseFolder(RELEASE_0_4_0);
const ROUTES = '/apis/gateway.networking.k8s.io/v1/namespaces/default/httproutes';

let server = await startLocalCluster([], undefined, PREVIOUS);
afterAll(() => server.stop().then(server.remove));

async function restart(root: string | undefined, flags: string[] = []): Promise<void> {
  await crash(server);
  server = await startLocalCluster(flags, server.folder, root);
}

async function apiOf(name: string, root: string | undefined): Promise<ClusterApi> {
  if (name === 'default') return new ClusterApi(server.run().kubeconfig);
  const file = join(server.folder, `${name}.kubeconfig`);
  writeFileSync(file, await command(server, ['cluster', 'kubeconfig', name], root));
  return new ClusterApi(file);
}

/** Adds a route to each cluster, and returns how many each has. */
async function addRoutes(root?: string): Promise<number[]> {
  const counts = [];
  for (const name of ['default', 'team', 'copy']) {
    const api = await apiOf(name, root);
    const route: Tree = { apiVersion: 'gateway.networking.k8s.io/v1', kind: 'HTTPRoute', spec: {} };
    await create(api, ROUTES, { ...route, metadata: { generateName: 'web-' } });
    counts.push((await api.get(ROUTES)).json.items.length);
  }
  return counts;
}

test('its clusters get the CRDs after an upgrade, and it serves their routes after a rollback', async () => {
  await command(server, ['cluster', 'create', 'team'], PREVIOUS);
  await restart(undefined, ['--gateway-api']);
  await command(server, ['cluster', 'update', 'team', '--gateway-api']);
  await command(server, ['cluster', 'create', 'copy', '--from=team']);
  expect(await addRoutes()).toEqual([1, 1, 1]);
  await expect(command(server, ['rollback', 'check', '0.4.0'])).rejects.toThrow(
    /^Exit code 1:\nerror: cluster\/team: .*gatewayApi\.\n.*\nThe deployment/,
  );
  await restart(PREVIOUS);
  expect(await addRoutes(PREVIOUS)).toEqual([2, 2, 2]);
  // An inherited setting needs no remedy.
  await command(server, ['cluster', 'update', 'copy', '--event-ttl=2h'], PREVIOUS);
  await restart(undefined, ['--gateway-api']);
  expect(await addRoutes()).toEqual([3, 3, 3]);
});
