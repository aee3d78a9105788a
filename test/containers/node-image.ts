/** Local stand-ins for what the node's Containerfile downloads, and the image that it builds from them. */

import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createReadStream, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeImageName } from '../../src/cli/host/node-image.ts';
import { packImages } from '../node/image-archive.ts';
import { busybox } from '../node/images.ts';
import { GUNWALE } from '../node/join.ts';
import { CONDA, cached, cachePath, DEBIAN, KUBELETS, type KubeletVersion, sources } from '../node/programs.ts';
import { run } from '../node/run.ts';
import { RELEASE } from '../reference/release.ts';
import { hasImage, MMDEBSTRAP, podman, withPodman } from './podman.ts';

/** Debian with Node.js, under the name that the manual's example builds on. */
const BASE = 'docker.io/library/node:24-trixie-slim';
const COREDNS = 'localhost/test-coredns:1';
const TARBALL = 'kubernetes-node-linux-amd64.tar.gz';

async function importImage(name: string, write: (archive: string) => Promise<unknown>): Promise<void> {
  if (await hasImage(name)) return;
  const folder = mkdtempSync(join(tmpdir(), 'gunwale-base-'));
  try {
    await write(join(folder, 'files.tar'));
    const path = '--change=ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin';
    await podman('import', path, join(folder, 'files.tar'), name);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Debian with Node.js. `target` is a folder, or a file that ends in .tar. */
export const bootstrapDebian = (target: string, flags: readonly string[] = []): Promise<string> =>
  run(
    [
      ...([MMDEBSTRAP, '--quiet', '--mode=root', '--variant=apt'] as const),
      '--dpkgopt=force-unsafe-io',
      `--customize-hook=upload ${process.execPath} /usr/local/bin/node`,
      '--customize-hook=chmod 755 "$1/usr/local/bin/node"',
      ...flags,
      ...['trixie', target, 'deb http://deb.debian.org/debian trixie main'],
    ],
    { env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' } },
  );

const tarballFolder = (kubelet: KubeletVersion): string => cachePath('node-tarball', KUBELETS[kubelet]);

/** A folder with `busybox.tar`, which stands in for the image of the manual's smallest chart. */
const SMALL_IMAGE = cachePath('small-image', DEBIAN, ...sources('images.ts', 'image-archive.ts'));
export const BUSYBOX_ARCHIVE = join(SMALL_IMAGE, 'busybox.tar');

async function prepareSources(kubelet: KubeletVersion): Promise<void> {
  await Promise.all([
    cached(SMALL_IMAGE, (folder) =>
      packImages(join(folder, 'busybox.tar'), [{ names: ['busybox:1.37'], layers: [busybox], command: ['sh'] }]),
    ),
    importImage(BASE, bootstrapDebian),
    importImage(COREDNS, (archive) => run(['tar', '-C', join(CONDA, 'bin'), '-cf', archive, 'coredns'])),
    cached(tarballFolder(kubelet), async (folder) => {
      const path = join(folder, TARBALL);
      const layout = ['--transform=s,^,kubernetes/node/bin/,', '--use-compress-program=gzip -1'];
      await run(['tar', '-C', KUBELETS[kubelet], ...layout, '-cf', path, 'kubelet', 'kube-proxy']);
      writeFileSync(`${path}.sha512`, createHash('sha512').update(readFileSync(path)).digest('hex'));
    }),
  ]);
}

export interface Sources extends Disposable {
  /** For TEST_BUILD_ARGS. `overrides` replace arguments. */
  args(overrides?: Record<string, string>): string;
}

/** Serves the kubelet's tarball on loopback. */
export async function serveSources(kubelet: KubeletVersion): Promise<Sources> {
  const path = join(tarballFolder(kubelet), TARBALL);
  const server = createServer((request, response) =>
    request.url === `/${TARBALL}` ? createReadStream(path).pipe(response) : response.writeHead(404).end(),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const defaults = {
    BASE,
    COREDNS,
    KUBERNETES_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    KUBERNETES_SHA512_AMD64: readFileSync(`${path}.sha512`, 'utf8'),
  };
  return {
    args: (overrides) =>
      Object.entries({ ...defaults, ...overrides })
        .map(([name, value]) => `--build-arg=${name}=${value}`)
        .join(' '),
    [Symbol.dispose]: () => void server.close(),
  };
}

/** With kubelet 1.34, the name is the one that `--nodes` looks for. */
export const imageWith = (kubelet: KubeletVersion): string =>
  `${nodeImageName(RELEASE)}${kubelet === '1.34' ? '' : '-matching'}`;

/** Needs the network, for Debian's packages. */
export async function buildNodeImage(kubelet: KubeletVersion): Promise<void> {
  await prepareSources(kubelet);
  if (await hasImage(imageWith(kubelet))) return;
  using served = await serveSources(kubelet);
  const flags = [`--kubernetes-version=${RELEASE}`, `--tag=${imageWith(kubelet)}`, '--node-engine=podman'];
  await run([...GUNWALE, 'image', 'build', ...flags], { env: { ...withPodman(), TEST_BUILD_ARGS: served.args() } });
}
