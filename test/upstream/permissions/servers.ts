/** The servers of the comparison, all with the same settings and without controllers. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CLUSTERS_PATH, TENANCY_VERSION } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { isSettled } from '../../../src/apiserver/tenants/conditions.ts';
import { startReference } from '../../bench/reference.ts';
import { until } from '../../e2e/api.ts';
import { RELEASE } from '../../reference/release.ts';
import { startLocalCluster } from '../../support/local-cluster.ts';
import { ADMIN, Client } from './client.ts';
import { BACKEND_ADDRESS } from './resources.ts';
import { NODE, STATIC_USERS, tokenOf } from './users.ts';

/** `root` is the checkout that Gunwale runs from. The server ends with `cleanup`. */
type Start = (cleanup: AsyncDisposableStack, root?: string) => Promise<Client>;

const GROUPS: Readonly<Record<string, string>> = { [ADMIN]: 'system:masters', [NODE]: 'system:nodes' };
const staticTokens = [ADMIN, ...STATIC_USERS]
  .map((user) => `${tokenOf(user)},${user},${user},${GROUPS[user] ?? 'users'}\n`)
  .join('');
const SETTINGS = { staticTokens, controlLoops: 'none', admissionPlugins: { enable: ['NodeRestriction'] } };
const token = tokenOf(ADMIN);

function temporaryFolder(cleanup: AsyncDisposableStack): string {
  const folder = mkdtempSync(join(tmpdir(), 'gunwale-permissions-'));
  cleanup.defer(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Returns the data folder. */
export async function startLocal(
  cleanup: AsyncDisposableStack,
  flags: readonly string[],
  root?: string,
): Promise<string> {
  const server = await startLocalCluster(['--replicas=1', ...flags], temporaryFolder(cleanup), root);
  cleanup.defer(async () => void (await server.stop()));
  return join(server.folder, 'data');
}

export const awaitCluster = (system: Client, name: string): Promise<void> =>
  until(async () => isSettled(await system.json('GET', `${CLUSTERS_PATH}/${name}`)), `cluster ${name}`);

export const reference: Start = async (cleanup) => {
  // With the watch cache, a list that follows a write waits up to 100 ms.
  const server = await startReference(
    temporaryFolder(cleanup),
    'token',
    1,
    undefined,
    ['--watch-cache=false'],
    staticTokens,
  );
  cleanup.defer(server.stop);
  return new Client(server.kubeconfig, { token });
};

export const TARGETS = {
  async default(cleanup, root) {
    const tokens = join(temporaryFolder(cleanup), 'tokens.csv');
    writeFileSync(tokens, staticTokens);
    const flags = [
      `--kubernetes-version=${RELEASE}`,
      `--token-auth-file=${tokens}`,
      '--control-loops=none',
      '--enable-admission-plugins=NodeRestriction',
    ];
    return new Client(join(await startLocal(cleanup, flags, root), 'kubeconfig'), { token });
  },
  async created(cleanup, root) {
    const kubeconfig = join(await startLocal(cleanup, [], root), 'operator.kubeconfig');
    const system = new Client(kubeconfig);
    await system.json('POST', CLUSTERS_PATH, {
      apiVersion: TENANCY_VERSION,
      kind: 'Cluster',
      metadata: { name: 'created' },
      spec: {
        version: RELEASE,
        settings: SETTINGS,
        limits: { requestsPerSecond: 10_000 },
        egress: { allow: [`${BACKEND_ADDRESS}/32`] },
      },
    });
    await awaitCluster(system, 'created');
    return new Client(kubeconfig, { token, prefix: '/clusters/created' });
  },
  async edge(cleanup) {
    const { startRig } = await import('../../edge/rig/rig.ts');
    const rig = await startRig({ settings: { ...SETTINGS, kubernetesVersion: RELEASE } });
    cleanup.defer(() => rig.stop());
    return new Client(rig.kubeconfig, { token });
  },
} satisfies Record<string, Start>;

export type Target = keyof typeof TARGETS;
