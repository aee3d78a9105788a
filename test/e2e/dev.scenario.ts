import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startLocalCluster } from '../support/local-cluster.ts';
import { freePort } from '../support/ports.ts';
import { follow, kubectl, tryKubectl } from './kubectl.ts';

const folder = mkdtempSync(join(tmpdir(), 'gunwale-dev-'));
const data = join(folder, 'data');
const kubeconfig = `--kubeconfig=${join(data, 'dev/kubeconfig')}`;
let stop: () => Promise<unknown>;

beforeAll(async () => {
  const port = await freePort(3);
  const root = join(import.meta.dirname, '../..');
  const npm = spawn('npm', ['run', 'dev', '--', '--port', String(port), '--data', data, '--add-context'], {
    cwd: root,
    env: { ...process.env, KUBECONFIG: join(folder, 'mine') },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const ended = once(npm, 'exit');
  stop = () => {
    npm.kill('SIGINT');
    return ended;
  };
});

afterAll(async () => {
  await stop();
  rmSync(folder, { recursive: true, force: true });
});

test('it answers kubectl', async () => {
  const answers = () => existsSync(join(data, 'dev/kubeconfig')) && tryKubectl(['get', 'namespaces', kubeconfig]).code;
  await expect.poll(answers, { timeout: 170_000, interval: 1_000 }).toBe(0);
});

test('it has added its context', async () => {
  expect(
    tryKubectl(['get', 'namespaces', `--kubeconfig=${join(folder, 'mine')}`, '--context=gunwale-default']).code,
  ).toBe(0);
});

test('a watch shows changes as they come, though kubectl would take it compressed', async () => {
  const watch = follow(['get', 'configmaps', '--watch', '--output=name', kubeconfig]);
  kubectl(['create', 'configmap', 'first', kubeconfig]);
  await watch.until((lines) => lines.includes('configmap/first'));
  kubectl(['create', 'configmap', 'second', kubeconfig]);
  await watch.until((lines) => lines.includes('configmap/second'));
  watch.stop();
});

test('a cluster of its own may be started beside it, on the same data folder', async () => {
  const cluster = await startLocalCluster([], folder);
  expect(await cluster.stop()).toBe(0);
});
