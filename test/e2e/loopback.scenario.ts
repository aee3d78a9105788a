/** A server whose data folder has too long a path for Unix sockets. */

import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { makePeerCertificate } from '../../src/apiserver/tenants/pki.ts';
import { agentFor, type Endpoint } from '../../src/local/transport/endpoint.ts';
import { startLocalCluster } from '../support/local-cluster.ts';
import { temporaryFolder } from '../support/temporary.ts';
import { gunwale, outputOf } from './cli/run.ts';
import { kubectl } from './kubectl.ts';

function longFolder(): string {
  const folder = join(temporaryFolder(), 'x'.repeat(120));
  mkdirSync(folder);
  return folder;
}

/** From the kernel, so that a listener that is not on record is found too. */
function listenersOf(pid: number): { address: string; port: number }[] {
  const inodes = readdirSync(`/proc/${pid}/fd`).map(
    (fd) => statSync(`/proc/${pid}/fd/${fd}`, { throwIfNoEntry: false })?.ino,
  );
  return ['tcp', 'tcp6']
    .flatMap((table) => readFileSync(`/proc/net/${table}`, 'utf8').split('\n'))
    .map((line) => line.trim().split(/[\s:]+/))
    .filter((columns) => columns[5] === '0A' && inodes.includes(Number(columns[13])))
    .map(([, address, port]) => ({ address: address!, port: Number.parseInt(port!, 16) }));
}

const responds = (endpoint: Endpoint): Promise<boolean> =>
  new Promise((resolve) => {
    get({ agent: agentFor(endpoint), path: '/livez' }, (response) => resolve(Boolean(response.resume()))).on(
      'error',
      () => resolve(false),
    );
  });

test('no port responds to a caller without the secret, and processes find each other after a restart', async () => {
  const folder = longFolder();
  const policy = join(folder, 'policy.json');
  writeFileSync(
    policy,
    JSON.stringify({ apiVersion: 'audit.k8s.io/v1', kind: 'Policy', rules: [{ level: 'Metadata' }] }),
  );
  const cluster = await startLocalCluster(['--processes=2', `--audit-policy-file=${policy}`], folder);
  onTestFinished(async () => void (await cluster.stop()));
  const { launcher, processes, sockets, kubeconfig, port: publicPort } = cluster.run();
  const { secret } = JSON.parse(readFileSync(join(sockets, 'loopback.json'), 'utf8'));
  expect(statSync(join(sockets, 'loopback.json')).mode & 0o077).toBe(0);
  const listeners = [launcher, ...Object.values(processes)]
    .flatMap(listenersOf)
    .filter(({ port }) => port !== publicPort);
  // Three of workerd, their relays, and five services.
  expect(listeners.map(({ address }) => address)).toEqual(Array(11).fill('0100007F'));
  const callers = { plain: undefined, anonymous: {}, otherKey: await makePeerCertificate('localhost'), secret };
  for (const { port } of listeners)
    for (const [name, keys] of Object.entries(callers)) {
      const secureContext = keys && createSecureContext({ ...keys, ca: secret.cert });
      expect(await responds({ host: '127.0.0.1', port, secureContext }), `${name} on ${port}`).toBe(name === 'secret');
    }

  for (const [role, pid] of Object.entries(processes)) {
    kubectl(['create', 'configmap', role, `--kubeconfig=${kubeconfig}`]);
    process.kill(pid, 'SIGKILL');
    await expect
      .poll(() => kubectl(['get', 'configmaps', `--kubeconfig=${kubeconfig}`]), { timeout: 60_000 })
      .toContain(role);
  }
  expect(await outputOf(gunwale(['start', '--dry-run', '--data=data', '--kubernetes-version=1.37'], folder))).toContain(
    '1.37',
  );
});

test('`gunwale run` works with a long TMPDIR, and leaves nothing there', async () => {
  const TMPDIR = longFolder();
  const command = [process.env.KUBECTL!, 'get', 'namespaces'];
  expect(await outputOf(gunwale(['run', '--', ...command], temporaryFolder(), { TMPDIR }))).toContain('kube-system');
  expect(readdirSync(TMPDIR)).toEqual([]);
});
