/** Local stand-ins for what the node's Containerfile downloads, and the image that it builds from them. */

import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, createReadStream, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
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
import {
  buildNetworkPolicies,
  buildRuntime,
  CONTAINERD_PROGRAMS,
  CONTAINERD_VERSION,
  NETWORK_POLICIES,
  POLICIES_VERSION,
  RUNTIME,
} from '../node/runtime.ts';
import { RELEASE } from '../reference/release.ts';
import { CHECKOUT } from '../runner/execute.ts';
import { SHIPPED_NODE } from '../support/shipped-node/node.ts';
import { hasImage, MMDEBSTRAP, podman, withPodman } from './podman.ts';

/** Debian with Node.js, under the name that the manual's example builds on. */
const BASE = 'docker.io/library/node:24-trixie-slim';
const COREDNS = 'localhost/test-coredns:1';
const POLICIES = `localhost/test-network-policies:${POLICIES_VERSION}`;
/** What the Containerfile downloads, by the start of its arguments' names. */
const FILES = {
  KUBERNETES: { name: 'kubernetes-node-linux-amd64.tar.gz', bits: 512 },
  CONTAINERD: { name: `containerd-${CONTAINERD_VERSION}-linux-amd64.tar.gz`, bits: 256 },
  RUNC: { name: 'runc.amd64', bits: 256 },
};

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
      `--customize-hook=upload ${SHIPPED_NODE} /usr/local/bin/node`,
      '--customize-hook=chmod 755 "$1/usr/local/bin/node"',
      ...flags,
      ...['trixie', target, 'deb http://deb.debian.org/debian trixie main'],
    ],
    { env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' } },
  );

const releaseFolder = (kubelet: KubeletVersion): string => cachePath('node-releases', KUBELETS[kubelet], RUNTIME);

async function packReleases(folder: string, kubelet: KubeletVersion): Promise<void> {
  const pack = (from: string, prefix: string, archive: string, programs: string[]) =>
    run([
      ...(['tar', '-C', from, `--transform=s,^,${prefix},`, '--use-compress-program=gzip -1'] as const),
      ...['-cf', join(folder, archive), ...programs],
    ]);
  await pack(KUBELETS[kubelet], 'kubernetes/node/bin/', FILES.KUBERNETES.name, ['kubelet', 'kube-proxy']);
  await pack(join(RUNTIME, 'bin'), 'bin/', FILES.CONTAINERD.name, CONTAINERD_PROGRAMS);
  copyFileSync(join(RUNTIME, 'bin/runc'), join(folder, FILES.RUNC.name));
  for (const { name, bits } of Object.values(FILES)) {
    const path = join(folder, name);
    writeFileSync(`${path}.sum`, createHash(`sha${bits}`).update(readFileSync(path)).digest('hex'));
  }
}

/** A folder with `busybox.tar`, which stands in for the image of the manual's smallest chart. */
const SMALL_IMAGE = cachePath('small-image', DEBIAN, ...sources('images.ts', 'image-archive.ts'));
export const BUSYBOX_ARCHIVE = join(SMALL_IMAGE, 'busybox.tar');

async function prepareSources(kubelet: KubeletVersion): Promise<void> {
  await buildRuntime();
  await buildNetworkPolicies();
  await Promise.all([
    cached(SMALL_IMAGE, (folder) =>
      packImages(join(folder, 'busybox.tar'), [{ names: ['busybox:1.37'], layers: [busybox], command: ['sh'] }]),
    ),
    importImage(BASE, bootstrapDebian),
    importImage(COREDNS, (archive) => run(['tar', '-C', join(CONDA, 'bin'), '-cf', archive, 'coredns'])),
    importImage(POLICIES, (archive) => run(['tar', '-C', NETWORK_POLICIES, '-cf', archive, 'bin/netpol'])),
    cached(releaseFolder(kubelet), (folder) => packReleases(folder, kubelet)),
  ]);
}

export interface Sources extends Disposable {
  /** For TEST_BUILD_ARGS. `overrides` replace arguments. */
  args(overrides?: Record<string, string>): string;
}

/** Serves the releases on loopback. */
export async function serveSources(kubelet: KubeletVersion): Promise<Sources> {
  const folder = releaseFolder(kubelet);
  const server = createServer(({ url }, response) =>
    Object.values(FILES).some(({ name }) => url === `/${name}`)
      ? createReadStream(folder + url).pipe(response)
      : response.writeHead(404).end(),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const downloads = Object.entries(FILES).flatMap(([project, { name, bits }]) => [
    [`${project}_URL`, `http://127.0.0.1:${(server.address() as AddressInfo).port}`],
    [`${project}_SHA${bits}_AMD64`, readFileSync(join(folder, `${name}.sum`), 'utf8')],
  ]);
  const defaults = { BASE, COREDNS, NETWORK_POLICIES: POLICIES, ...Object.fromEntries(downloads) };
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

const RELEASED = 'f1ed1190';
/** As a user of release 0.4.0 has built it for `--node-image`. */
export const RELEASED_IMAGE = `localhost/gunwale-node:${RELEASED}`;

/** Needs the network, the git history, and the sources of `buildNodeImage('1.34')`. */
export async function buildReleasedImage(): Promise<void> {
  if (await hasImage(RELEASED_IMAGE)) return;
  using served = await serveSources('1.34');
  const folder = mkdtempSync(join(tmpdir(), 'gunwale-released-'));
  try {
    await run(['sh', '-c', `git archive ${RELEASED}:src/cli/host/image | tar -xC "$0"`, folder], { cwd: CHECKOUT });
    await podman('build', `--tag=${RELEASED_IMAGE}`, ...served.args().split(' '), folder);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
