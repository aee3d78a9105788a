/** The parts of a host and of a node that need no engine. */

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, cpSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Provisioner } from '../../../src/cli/container-node/provisioner.ts';
import { openRelay, serveRelay } from '../../../src/cli/container-node/relay.ts';
import { Containers } from '../../../src/cli/host/containers.ts';
import { findEngine } from '../../../src/cli/host/engine.ts';
import { HostIdentity, requireSameAddress } from '../../../src/cli/host/identity.ts';
import { NodeImages } from '../../../src/cli/host/node-image.ts';
import type { Client } from '../../../src/cli/shared/client.ts';
import { parseOptions } from '../../../src/local/options.ts';
import type { KubeObject } from '../../../src/machinery/api/object.ts';
import { localSource } from '../../../src/machinery/meta/container-nodes.ts';
import { temporaryFolder } from '../../support/temporary.ts';

/** Puts only these shell scripts on PATH. */
function engines(scripts: Record<string, string>): void {
  const folder = temporaryFolder();
  for (const [name, script] of Object.entries(scripts)) {
    writeFileSync(join(folder, name), `#!/bin/sh\n${script}\n`);
    chmodSync(join(folder, name), 0o755);
  }
  vi.stubEnv('PATH', folder);
  onTestFinished(() => void vi.unstubAllEnvs());
}

const STOPPED = 'echo "Cannot connect to the Docker daemon. Is the docker daemon running?" >&2; exit 1';

describe('the engine', () => {
  test('is the first that works', async () => {
    engines({ docker: STOPPED, podman: '' });
    expect((await findEngine()).name).toBe('podman');
  });

  test.for<[Record<string, string>, 'podman' | undefined, string]>([
    [{}, undefined, 'neither docker nor podman is on PATH. Install it, or use --simulated-nodes'],
    [{ docker: '' }, 'podman', 'podman is not on PATH'],
    [{ docker: STOPPED }, undefined, 'Is the docker daemon running? Start Docker, and check that "docker ps" works'],
  ])('among %j, when %s is chosen, gives a cause and a remedy', async ([scripts, chosen, message]) => {
    engines(scripts);
    await expect(findEngine(chosen)).rejects.toThrow(message);
  });

  test.for([
    'docker: Error response from daemon: unable to apply caps: operation not permitted: unknown.',
    'docker: Error response from daemon: authorization denied by plugin opa.',
    'gunwale: the container is not privileged',
  ])('that says "%s" has refused --privileged', async (line) => {
    engines({ docker: `[ $1 = run ] || exit 0; echo "${line}" >&2; echo "See 'docker run --help'." >&2; exit 125` });
    const images = new NodeImages(undefined, { onLine() {} });
    const runtime = new Containers({ id: 'a', findEngine, images, target: () => ({ server: 'https://127.0.0.1:1' }) });
    const cluster = { name: 'team', uid: 'uid', version: '1.36', nodes: 1 } as const;
    const callbacks = { token: async () => 'token', onProgress() {}, onWarning() {}, onReady() {} };
    await expect(
      runtime.run({ cluster, number: 1, signal: new AbortController().signal, ...callbacks }),
    ).rejects.toThrow(
      /^docker refuses a privileged container, which a node needs: .*(caps|denied|not privileged).*Use an engine that runs as root/,
    );
  });

  test('that starts no container fails the node after a deadline', async () => {
    engines({ docker: '[ $1 = run ] || exit 0; while read -r _; do :; done' });
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const images = new NodeImages(undefined, { onLine() {} });
    const runtime = new Containers({ id: 'a', findEngine, images, target: () => ({ server: 'https://127.0.0.1:1' }) });
    const cluster = { name: 'team', uid: 'uid', version: '1.36', nodes: 1 } as const;
    const token = async () => {
      vi.advanceTimersByTime(15 * 60_000);
      return 'token';
    };
    const callbacks = { token, onProgress() {}, onWarning() {}, onReady() {} };
    await expect(
      runtime.run({ cluster, number: 1, signal: new AbortController().signal, ...callbacks }),
    ).rejects.toThrow('it was not ready after 15 minutes. Check that "docker run" works');
  });

  test('removes only the volumes of its own host whose clusters are gone', async () => {
    const log = join(temporaryFolder(), 'log');
    const listed = 'gunwale-a-kept-uid-1 gunwale-a-gone-uid-1 gunwale-a-gone-uid-2 gunwale-b-gone-uid-1 other';
    engines({
      docker: `case "$1 $2" in 'volume ls') printf '%s\\n' ${listed} ;; 'volume rm') echo "$@" >${log} ;; esac`,
    });
    const images = new NodeImages(undefined, { onLine() {} });
    await new Containers({ id: 'a', findEngine, images, target: () => ({ server: '' }) }).removeVolumes(
      new Set(['kept-uid']),
    );
    expect(readFileSync(log, 'utf8')).toBe('volume rm gunwale-a-gone-uid-1 gunwale-a-gone-uid-2\n');
  });
});

test('a renamed data folder keeps its volumes, and a copy gets its own with a warning', async () => {
  engines({ docker: '', podman: '' });
  const parent = temporaryFolder();
  const [first, copy, renamed] = [join(parent, 'first'), join(parent, 'copy'), join(parent, 'renamed')];
  const warnings: string[] = [];
  const open = (folder: string) => new HostIdentity(folder, (line) => warnings.push(line));
  mkdirSync(first);
  const original = open(first);
  await original.engine(undefined);
  cpSync(first, copy, { recursive: true });
  renameSync(first, renamed);
  expect([open(copy).id === original.id, open(renamed).id === original.id]).toEqual([false, true]);
  await open(renamed).engine('podman');
  expect(warnings).toEqual([
    expect.stringContaining('copy is a copy of'),
    expect.stringContaining('volumes stay in docker'),
  ]);
});

test('a host refuses its deployment at another address, until it is told that it has moved', () => {
  const folder = temporaryFolder();
  requireSameAddress(folder, 'https://one.example/clusters/system');
  requireSameAddress(folder, 'https://one.example:443/');
  const other = () => requireSameAddress(folder, 'https://one.example:7443/clusters/system');
  expect(other).toThrow(`If the deployment has moved, remove ${join(folder, 'address')}.`);
  rmSync(join(folder, 'address'));
  expect(other).not.toThrow();
});

test.for(['--simulated-nodes=1', '--offline'])('--nodes with %s is refused before anything starts', (flag) => {
  expect(() => parseOptions(['--nodes=1', flag])).toThrow('--nodes cannot be combined with');
});

test('the relay delivers every byte before a close, beside a connection that does not read', async () => {
  const payload = randomBytes(3 << 20);
  const server = createServer((socket) => socket.on('error', () => {}).end(payload));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const [input, output] = [new PassThrough(), new PassThrough()];
  const { promise: ended, resolve } = Promise.withResolvers<void>();
  serveRelay(output, input, { host: '127.0.0.1', port: (server.address() as AddressInfo).port });
  const port = await openRelay(input, output, 0, resolve);
  const stalled = connect(port, '127.0.0.1').on('error', () => {});
  const received = await Promise.all([1, 2, 3].map(() => buffer(connect(port, '127.0.0.1'))));
  expect(received.map((bytes) => bytes.equals(payload))).toEqual([true, true, true]);
  stalled.destroy();
  input.end();
  await ended;
});

describe('the provisioner', () => {
  const claim = (uid: string, node: string, spec: object = {}): KubeObject => ({
    metadata: {
      uid,
      name: uid,
      namespace: 'default',
      annotations: {
        'volume.kubernetes.io/storage-provisioner': 'gunwale.dev/local-path',
        'volume.kubernetes.io/selected-node': node,
      },
    },
    spec: { storageClassName: 'standard', ...spec },
  });
  const volume = (name: string, phase: string, persistentVolumeReclaimPolicy: string): KubeObject => ({
    metadata: { name, annotations: { 'pv.kubernetes.io/provisioned-by': 'gunwale.dev/local-path' } },
    spec: { persistentVolumeReclaimPolicy, ...localSource(name, 'gunwale-1') },
    status: { phase },
  });
  function start() {
    const [folder, writes] = [temporaryFolder(), [] as string[]];
    const json = async (method: string, path: string, body?: { message?: string }) => {
      if (method !== 'GET') writes.push([method, path, body?.message].join(' ').trim());
      return {};
    };
    return { folder, writes, provisioner: new Provisioner('gunwale-1', () => ({ json }) as unknown as Client, folder) };
  }

  test("serves its own node's claims, and says once what it cannot give", async () => {
    const { folder, writes, provisioner } = start();
    const claims = [
      claim('own', 'gunwale-1'),
      claim('other', 'gunwale-2'),
      claim('block', 'gunwale-1', { volumeMode: 'Block' }),
    ];
    await provisioner.sync(claims, []);
    await provisioner.sync(claims, [volume('pvc-own', 'Pending', 'Delete')]);
    expect(writes.sort()).toEqual([
      'POST /api/v1/namespaces/default/events gunwale.dev/local-path provides folders: it has no block devices',
      'POST /api/v1/persistentvolumes',
    ]);
    expect(readdirSync(folder)).toEqual(['pvc-own']);
  });

  test('removes the folder of a released volume, unless that is retained', async () => {
    const { folder, writes, provisioner } = start();
    await provisioner.sync([], [volume('spent', 'Bound', 'Delete'), volume('kept', 'Bound', 'Retain')]);
    await provisioner.sync([], [volume('spent', 'Released', 'Delete'), volume('kept', 'Released', 'Retain')]);
    expect([writes, readdirSync(folder)]).toEqual([['DELETE /api/v1/persistentvolumes/spent'], ['kept']]);
  });
});
