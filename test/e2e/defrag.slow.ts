import { spawnSync } from 'node:child_process';
import { cpSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';
import { kubectl, tryKubectl } from './kubectl.ts';

const FLAGS = ['--etcd-compaction-interval=1s'];
let cluster: StartedCluster;
afterAll(async () => {
  await cluster.stop();
  cluster.remove();
});

const on = (...args: string[]) => ['--kubeconfig', cluster.run().kubeconfig, ...args];
const defrag = (data: string) =>
  spawnSync(process.execPath, [join(import.meta.dirname, '../../src/cli/gunwale.mjs'), 'defrag', '--data', data], {
    encoding: 'utf8',
  });
const sizeOf = (data: string) =>
  readdirSync(data, { recursive: true, encoding: 'utf8' }).reduce(
    (sum, name) => sum + statSync(join(data, name)).size,
    0,
  );

test('the space of deleted objects returns to the quota, and by defrag or a start to the disk', async () => {
  cluster = await startLocalCluster(FLAGS);
  const [data, copy] = [join(cluster.folder, 'data'), join(cluster.folder, 'copy')];
  const items = Array.from({ length: 40 }, (_, i) => ({
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: `s${i}` },
    stringData: { a: 'x'.repeat(500_000) },
  }));
  kubectl(on('create', '--validate=false', '-f', '-'), JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  expect(defrag(data)).toMatchObject({ status: 1, stderr: expect.stringContaining('Stop the cluster first') });
  await cluster.stop();

  cluster = await startLocalCluster([...FLAGS, '--quota-backend-bytes=5Mi'], cluster.folder);
  const create = () => tryKubectl(on('create', 'configmap', 'kept', '--from-literal=a=b'));
  expect(create().stderr).toContain('etcdserver: mvcc: database space exceeded');
  kubectl(on('delete', 'secrets', '--all', '--wait=false'));
  await expect.poll(() => create().code, { timeout: 90_000, interval: 1_000 }).toBe(0);
  await cluster.stop();
  expect(sizeOf(data)).toBeGreaterThan(75e6);

  cpSync(data, copy, { recursive: true });
  expect(defrag(copy)).toMatchObject({ status: 0, stdout: expect.stringContaining('Defragmented') });
  expect(sizeOf(copy)).toBeLessThan(25e6);
  cluster = await startLocalCluster([], cluster.folder);
  expect(sizeOf(data)).toBeLessThan(30e6);
  expect(kubectl(on('get', 'configmap', 'kept', '-o', 'jsonpath={.data.a}'))).toBe('b');
  expect(defrag(cluster.folder).stderr).toContain('holds no cluster');
}, 240_000);
