/** The container runtime of the node image, built from Go modules because a test cannot download its releases. */
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cached, cachePath, imageFile, libraryFolder, unpackDebian } from './programs.ts';
import { run } from './run.ts';

const argument = (name: string): string => new RegExp(`^ARG ${name}=(.+)$`, 'm').exec(imageFile('Containerfile'))![1]!;

export const CONTAINERD_VERSION = argument('CONTAINERD_VERSION');
const RUNC_VERSION = argument('RUNC_VERSION');
export const POLICIES_VERSION = /:v([\d.]+)@/.exec(argument('NETWORK_POLICIES'))![1]!;

const CONTAINERD = 'github.com/containerd/containerd/v2';
const RUNC = 'github.com/opencontainers/runc';
const POLICIES = 'sigs.k8s.io/kube-network-policies';

export const CONTAINERD_PROGRAMS = ['containerd', 'containerd-shim-runc-v2', 'ctr'];
/** Has `bin/` with containerd's programs and runc. */
export const RUNTIME = cachePath('runtime', CONTAINERD_VERSION, RUNC_VERSION);
/** Has `bin/netpol`. */
export const NETWORK_POLICIES = cachePath('network-policies', POLICIES_VERSION);

interface Build {
  module: string;
  version: string;
  /** Below the module. */
  packages: readonly string[];
  tags?: string;
  ldflags?: string;
  env?: NodeJS.ProcessEnv;
}

export async function build(folder: string, { module, version, packages, tags = '', ldflags = '', env }: Build) {
  const cwd = join(folder, 'module');
  mkdirSync(cwd);
  // Without a go line, Go reads the go.mod of every version that any dependency has ever named.
  writeFileSync(join(cwd, 'go.mod'), `module build\n\ngo 1.21\n\nrequire ${module} v${version}\n`);
  const flags = ['-mod=mod', `-tags=${tags}`, `-ldflags=-s -w ${ldflags}`, '-o', `${folder}/bin/`];
  await run(['go', 'build', ...flags, ...packages.map((path) => module + path)], { cwd, env });
  rmSync(cwd, { recursive: true });
}

/** runc needs libseccomp, which is linked statically as in its releases. */
async function buildRunc(folder: string): Promise<void> {
  const root = join(folder, 'libseccomp');
  mkdirSync(root);
  await unpackDebian(root, ['libseccomp-dev']);
  await build(folder, {
    module: RUNC,
    version: RUNC_VERSION,
    packages: [''],
    tags: 'seccomp,netgo,osusergo',
    ldflags: '-linkmode external -extldflags -static',
    env: {
      CGO_ENABLED: '1',
      PKG_CONFIG_PATH: join(libraryFolder(root), 'pkgconfig'),
      CGO_CFLAGS: `-O2 -I${root}/usr/include`,
      CGO_LDFLAGS: `-L${libraryFolder(root)}`,
    },
  });
  rmSync(root, { recursive: true });
}

const buildContainerd = (folder: string, programs: readonly string[], tags: string): Promise<void> =>
  build(folder, {
    module: CONTAINERD,
    version: CONTAINERD_VERSION,
    packages: programs.map((name) => `/cmd/${name}`),
    tags,
    ldflags: `-X ${CONTAINERD}/version.Version=v${CONTAINERD_VERSION}`,
    env: { CGO_ENABLED: '0' },
  });

export const buildRuntime = (): Promise<void> =>
  cached(RUNTIME, async (folder) => {
    await buildContainerd(folder, ['containerd', 'ctr'], 'no_btrfs');
    // As in containerd's releases. Each pod has a shim, so its size counts against the node's memory.
    await buildContainerd(folder, ['containerd-shim-runc-v2'], 'no_grpc');
    await buildRunc(folder);
  });

export const buildNetworkPolicies = (): Promise<void> =>
  cached(NETWORK_POLICIES, async (folder) => {
    const packages = ['/cmd/kube-network-policies/standard'];
    await build(folder, { module: POLICIES, version: POLICIES_VERSION, packages, env: { CGO_ENABLED: '0' } });
    renameSync(join(folder, 'bin/standard'), join(folder, 'bin/netpol'));
  });
