/** Drives the launchers as envtest does. test/clients runs the real one, which takes minutes to compile. */

import { existsSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../support/ports.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { Api } from '../api.ts';
import { expectNoTrace } from './leftovers.ts';
import { gunwale, launch, outputOf, type Running } from './run.ts';

const WAIT = { timeout: 60_000 };
const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';

async function launchers(): Promise<(name: string, args: string[], env?: NodeJS.ProcessEnv) => Running> {
  const [folder, work] = [join(temporaryFolder(), `it's "$HOME" here`), temporaryFolder()];
  const exports = await outputOf(gunwale(['envtest', folder], work));
  const echo = `${exports}echo "$TEST_ASSET_ETCD:$TEST_ASSET_KUBE_APISERVER"`;
  expect(await outputOf(launch(['sh', '-c', echo], work))).toBe(`${folder}/etcd:${folder}/kube-apiserver\n`);
  onTestFinished(() => expectNoTrace(work));
  return (name, args, env) => {
    const running = launch([join(folder, name), ...args], work, { TMPDIR: work, ...env });
    onTestFinished(async () => void (await running.stop()));
    return running;
  };
}

async function terminate({ child, ended }: Running): Promise<void> {
  child.kill('SIGTERM');
  expect((await ended).code).toBe(0);
}

test("the data is in etcd's folder, and only GUNWALE_ENVTEST_GC collects garbage", async () => {
  const start = await launchers();
  const [data, url] = [temporaryFolder(), `http://127.0.0.1:${await freePort()}`];
  for (const name of ['etcd', 'kube-apiserver'])
    expect(await outputOf(start(name, ['--help']))).not.toMatch(/^\s*--(insecure-port|unsafe-no-fsync)/m);
  const etcd = start('etcd', [`--advertise-client-urls=${url}`, `--data-dir=${data}`, `--listen-client-urls=${url}`]);
  await expect.poll(async () => (await fetch(`${url}/health`)).status, WAIT).toBe(200);
  const apiserver = async (env?: NodeJS.ProcessEnv): Promise<[Running, Api]> => {
    const flags = ['--authorization-mode=RBAC', '--disable-admission-plugins=ServiceAccount', '--secure-port=0'];
    const running = start('kube-apiserver', [...flags, `--etcd-servers=${url}`], env);
    await running.printed('Ready');
    return [running, new Api(join(data, 'gunwale/kubeconfig'))];
  };

  const [first, api] = await apiserver();
  const ownerReferences = [{ apiVersion: 'v1', kind: 'ConfigMap', name: 'invented', uid: '1' }];
  await api.post(CONFIG_MAPS, { metadata: { name: 'dependent', ownerReferences } });
  await api.post(CONFIG_MAPS, { metadata: { name: 'kept' } });
  await api.post('/api/v1/namespaces', { metadata: { name: 'deleted' } });
  await api.delete('/api/v1/namespaces/deleted');
  expect((await api.get('/flagz', { accept: 'text/plain' })).text).toMatch(/^control-loops\W+none$/m);
  expect((await api.get(CONFIG_MAPS)).json.items).toHaveLength(2);
  const watch = await api.watch(`${CONFIG_MAPS}?watch`);
  await terminate(first);
  await watch.ended;

  const [second, collecting] = await apiserver({ GUNWALE_ENVTEST_GC: 'true' });
  await expect.poll(async () => (await collecting.get('/api/v1/namespaces/deleted')).code, WAIT).toBe(404);
  await expect
    .poll(async () => (await collecting.get(CONFIG_MAPS)).json.items, WAIT)
    .toMatchObject([{ metadata: { name: 'kept' } }]);
  await terminate(second);
  await terminate(etcd);
});

test('without our etcd, the data is temporary', async () => {
  const start = await launchers();
  const running = start('kube-apiserver', ['--secure-port=0', `--etcd-servers=http://127.0.0.1:${await freePort()}`]);
  expect(await running.printed('Ready')).toContain('the data is deleted when the server stops');
  await terminate(running);
});

test("it replaces its own launchers, and nobody else's", async () => {
  const folder = temporaryFolder({ 'theirs/kube-apiserver': 'ELF', 'linked/other': '' });
  symlinkSync('missing', join(folder, 'linked/etcd'));
  for (const _ of [1, 2]) await outputOf(gunwale(['envtest', 'ours'], folder));
  for (const name of ['theirs', 'linked'])
    expect(await gunwale(['envtest', name], folder).ended).toEqual({
      code: 1,
      stdout: '',
      stderr: expect.stringContaining('was not written by gunwale envtest'),
    });
  expect(readFileSync(join(folder, 'theirs/kube-apiserver'), 'utf8')).toBe('ELF');
  expect(existsSync(join(folder, 'theirs/etcd'))).toBe(false);
});
