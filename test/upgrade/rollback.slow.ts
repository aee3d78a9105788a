/** `gunwale rollback check` is compared with what the earlier releases really open. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { SETTING_NAMES } from '../../src/apiserver/config/index.ts';
import { Api, type Tree, until } from '../e2e/api.ts';
import { gunwale } from '../e2e/cli/run.ts';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';
import { RELEASE_0_2_0, RELEASE_0_3_0, RELEASE_0_4_0, releaseFolder } from '../support/release.ts';
import { ClusterApi, command, crash, create } from './support.ts';

const LEASES = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
const [OLD, PREVIOUS] = [releaseFolder(RELEASE_0_2_0), releaseFolder(RELEASE_0_3_0)];

let server: StartedCluster;

const api = (): Api => new Api(server.run().kubeconfig);
const check = (...args: string[]) => gunwale(['rollback', 'check', ...args, '--data=data'], server.folder).ended;

async function restart(root?: string, flags: string[] = []): Promise<void> {
  await crash(server);
  server = await startLocalCluster(flags, server.folder, root);
}

async function errorsFor(release: string): Promise<string[]> {
  const { code, stdout, stderr } = await check(release, '--output=json');
  expect(stderr).toBe('');
  const { possible, issues } = JSON.parse(stdout);
  expect(code).toBe(possible ? 0 : 1);
  return issues.map(({ subject, reason }: Tree) => `${subject} ${reason}`);
}

async function whileSuspended(name: string, flag?: string, root?: string): Promise<void> {
  await command(server, ['cluster', 'suspend', name], root);
  if (flag !== undefined) await command(server, ['cluster', 'update', name, flag], root);
  await command(server, ['cluster', 'resume', name], root);
}

async function expectLease(): Promise<void> {
  expect((await api().get(`${LEASES}/kept`)).code).toBe(200);
  await create(api(), LEASES, { metadata: { generateName: 'new-' } });
}

function useFolder(flags: string[], root?: string): void {
  beforeAll(async () => {
    server = await startLocalCluster(flags, undefined, root);
    await create(api(), LEASES, { metadata: { name: 'kept' } });
  });
  afterAll(async () => {
    await server?.stop();
    server?.remove();
  });
}

describe('a folder that 0.2.0 made with --shards 2', () => {
  useFolder(['--shards', '2'], OLD);

  test('needs no step', async () => {
    await restart();
    expect(await check('0.2.0')).toMatchObject({ code: 0, stdout: 'The deployment can be rolled back to 0.2.0.\n' });
  });

  test('with a cluster that has shards can go back only to 0.3.0', async () => {
    await command(server, ['cluster', 'create', 'big', '--shard=leases']);
    expect(await errorsFor('0.3.0')).toEqual([]);
    expect(await check('0.2.0')).toMatchObject({
      code: 1,
      stdout: expect.stringContaining('"gunwale cluster update big --no-shard"'),
    });
  });

  test('opens in 0.2.0 after --no-shard on every cluster', async () => {
    for (const name of ['default', 'big']) await whileSuspended(name, '--no-shard');
    expect(await errorsFor('0.2.0')).toEqual([]);
    await restart(OLD);
    await expectLease();
    const file = join(server.folder, 'big.kubeconfig');
    writeFileSync(file, await command(server, ['cluster', 'kubeconfig', 'big'], OLD));
    await create(new ClusterApi(file), LEASES, { metadata: { name: 'new' } });
  });
});

describe('a folder whose second shard 0.3.0 has removed', () => {
  useFolder(['--shards', '2'], PREVIOUS);

  test('cannot be checked by that release', async () => {
    await whileSuspended('default', '--no-shard', PREVIOUS);
    expect(await check('0.2.0')).toMatchObject({ code: 1, stderr: expect.stringContaining('runs 0.3.0 or earlier') });
  });

  test('opens in 0.2.0 after the remedy, and still starts with its flag', async () => {
    await restart();
    await until(async () => (await errorsFor('0.2.0')).join() === 'cluster/default SettingsFormat', 'the only error');
    await restart(undefined, ['--shards', '2']);
    await whileSuspended('default');
    expect(await errorsFor('0.2.0')).toEqual([]);
    await restart(OLD);
    await expectLease();
  });
});

describe('a new folder with shards', () => {
  useFolder(['--shard', 'events,leases']);

  test('opens in both releases', async () => {
    await command(server, ['cluster', 'create', 'other']);
    expect(await errorsFor('0.2.0')).toEqual([]);
    for (const root of [PREVIOUS, OLD]) {
      await restart(root);
      await expectLease();
    }
  });
});

test.each([
  ['0.4.0', releaseFolder(RELEASE_0_4_0), ['gatewayApi']],
  ['0.3.0', PREVIOUS, ['gatewayApi', 'simulatedMetrics']],
  ['0.2.0', OLD, ['gatewayApi', 'ingress', 'simulatedMetrics', 'strictSimulation']],
])('%s lacks only the settings that the check looks for', async (_, root, expected) => {
  const { SETTING_NAMES: known } = await import(join(root, 'src/apiserver/config/index.ts'));
  expect(SETTING_NAMES.filter((name) => !known.includes(name)).sort()).toEqual(expected);
});
