/** Upgrades and rollbacks through the commands, on one data folder. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Client } from '../../../src/cli/shared/client.ts';
import { connectionOf } from '../../../src/local/kubeconfig/webhook.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { gunwale, launch, outputOf, type Running } from './run.ts';

const RULES = '/apis/resource.k8s.io/v1/devicetaintrules';
const RULE = { metadata: { name: 'only-in-new' }, spec: { taint: { key: 'example.com/a', effect: 'NoSchedule' } } };
const NEW_GATE = '--feature-gates=HPAGeneration=true';
const REFUSED = /cannot be rolled back from Kubernetes 1\.37 to 1\.36:\n.* {2}- DeviceTaintRule "only-in-new"/s;

class Folder {
  readonly path = temporaryFolder();

  run(line: string): Running {
    return gunwale(line.split(' ').filter(Boolean), this.path);
  }

  async failure(line: string): Promise<string> {
    const { code, stderr } = await this.run(line).ended;
    expect(code).toBe(1);
    return stderr;
  }

  async start(flags = ''): Promise<Running> {
    const server = this.run(`start --port=0 --replicas=1 ${flags}`);
    onTestFinished(async () => void (await server.stop()));
    await server.printed('Ready after');
    return server;
  }

  get admin(): Client {
    return new Client(connectionOf('kubeconfig', join(this.path, '.gunwale/kubeconfig')));
  }

  async served(): Promise<string> {
    return `1.${(await this.admin.json<{ minor: string }>('GET', '/version')).minor}`;
  }
}

test('a data folder is upgraded, keeps its version, and is rolled back once nothing prevents it', async () => {
  const folder = new Folder();
  let server = await folder.start();
  expect(await folder.served()).toBe('1.36');
  await server.stop();
  expect(await folder.failure(`start --port=0 ${NEW_GATE}`)).toContain('valid for Kubernetes 1.37, not 1.36');

  const kubeconfig = (): string => readFileSync(join(folder.path, '.gunwale/kubeconfig'), 'utf8');
  const before = kubeconfig();
  const upgrade = `--kubernetes-version=v1.37.3 ${NEW_GATE}`;
  expect(await outputOf(folder.run(`start ${upgrade} --dry-run`))).toContain('can be upgraded');
  expect(kubeconfig()).toBe(before);
  server = await folder.start(upgrade);
  expect(await folder.served()).toBe('1.37');
  await folder.admin.json('POST', RULES, RULE);
  expect(await folder.failure('start --kubernetes-version=1.36 --dry-run')).toMatch(REFUSED);
  expect((await server.stop()).stderr).toContain('Cluster default is upgraded from Kubernetes 1.36 to 1.37.');

  expect(await folder.failure('start --port=0 --emulated-version=1.36')).toMatch(REFUSED);
  server = await folder.start(NEW_GATE);
  expect(await folder.served()).toBe('1.37');
  await folder.admin.json('DELETE', `${RULES}/only-in-new`);
  await server.stop();
  expect(await outputOf(folder.run('start --version'))).toMatch(/^Kubernetes v1\.37\./);

  await folder.start('--kubernetes-version=1.36');
  expect(await folder.served()).toBe('1.36');
});

test('the cluster commands set, keep, check and show the version', async () => {
  const folder = new Folder();
  const output = (line: string): Promise<string> => outputOf(folder.run(line));
  const server = await folder.start('--kubernetes-version=1.37');
  await folder.admin.json('POST', RULES, RULE);
  await output('snapshot save default saved');
  await output('cluster create plain');
  await output(`cluster create clone --from=default ${NEW_GATE}`);
  await output('cluster create restored --from-snapshot=saved');
  expect(await output('cluster update clone --reset-settings')).toBe('Cluster clone is updated.\n');
  expect(await folder.failure('cluster update clone --kubernetes-version=1.36 --dry-run')).toMatch(REFUSED);
  expect(await output('cluster update plain --kubernetes-version=1.37 --dry-run')).toContain('can be upgraded');
  expect(await folder.failure(`cluster update plain ${NEW_GATE}`)).toContain('unrecognized feature gate');
  await folder.admin.json('DELETE', `${RULES}/only-in-new`);
  expect(await output('cluster update default --kubernetes-version=1.36')).toContain('is rolled back');
  const rows = (await output('cluster list')).split('\n').map((line) => line.split(/ +/));
  expect(Object.fromEntries(rows.map((cells) => [cells[0], cells.at(-1)]))).toMatchObject({
    default: '1.36',
    plain: '1.36',
    clone: '1.37',
    restored: '1.37',
  });
  await server.stop();
  await folder.start();
  expect(await folder.served()).toBe('1.36');
});

test("envtest's kube-apiserver has its folder's version, unless the environment names another", async () => {
  const folder = new Folder();
  await outputOf(folder.run('envtest bin --kubernetes-version=1.37.x'));
  const version = (env = {}): Promise<string> =>
    outputOf(launch([join(folder.path, 'bin/kube-apiserver'), '--version'], folder.path, env));
  expect(await version()).toMatch(/^Kubernetes v1\.37\./);
  expect(await version({ GUNWALE_ENVTEST_VERSION: '1.36' })).toMatch(/^Kubernetes v1\.36\./);
});
