/** The programs of a test node. They are unpacked into a cache and never installed, so no service starts. */
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { PATCH_VERSIONS } from '../../src/machinery/api/releases.ts';
import { PROGRAM_CACHE, REFERENCE_MODULE, RELEASE } from '../reference/release.ts';
import { run } from './run.ts';

const CACHE = join(dirname(PROGRAM_CACHE), 'gunwale-node');

/** A place in the cache that changes with `recipe`, so that nothing stale is used. */
export const cachePath = (name: string, ...recipe: string[]): string =>
  join(CACHE, `${name}-${createHash('sha256').update(recipe.join('\n')).digest('hex').slice(0, 8)}`);

/** The text of files in this folder, as a recipe. */
export const sources = (...files: string[]): string[] =>
  files.map((file) => readFileSync(join(import.meta.dirname, file), 'utf8'));

/** A file of the node image, whose settings these nodes share. */
export const imageFile = (name: string): string => sources(`../../src/cli/host/image/${name}`)[0]!;

const DEBIAN_PACKAGES = ['containernetworking-plugins', 'iptables', 'busybox-static', 'catatonit'];
const CONDA_PACKAGES = ['kubernetes-node=1.34.3', 'coredns'];
export const DEBIAN = cachePath('debian', ...DEBIAN_PACKAGES);
export const CONDA = cachePath('conda', ...CONDA_PACKAGES);

export type KubeletVersion = '1.34' | typeof RELEASE;

/** 1.34 comes from conda-forge. The release under test is built from source, like the reference. */
export const KUBELETS = {
  '1.34': join(CONDA, 'bin'),
  [RELEASE]: join(CACHE, `kubernetes-${PATCH_VERSIONS[RELEASE]}`),
} as Record<KubeletVersion, string>;

export const IPTABLES_COMMANDS = ['iptables', 'ip6tables'].flatMap((base) => [base, `${base}-save`, `${base}-restore`]);

export const libraryFolder = (root: string): string => join(root, 'usr/lib/x86_64-linux-gnu');

export const ENVIRONMENT = {
  PATH: `${DEBIAN}/usr/bin:${DEBIAN}/usr/sbin:/usr/sbin:/usr/bin:/sbin:/bin`,
  LD_LIBRARY_PATH: libraryFolder(DEBIAN),
  XTABLES_LIBDIR: join(libraryFolder(DEBIAN), 'xtables'),
};

/** Unless `target` exists, `fill` fills a new folder that then becomes `target`. */
export async function cached(target: string, fill: (folder: string) => Promise<unknown>): Promise<void> {
  if (existsSync(target)) return;
  mkdirSync(dirname(target), { recursive: true });
  const scratch = mkdtempSync(`${target}.`);
  try {
    const folder = join(scratch, 'content');
    mkdirSync(folder);
    await fill(folder);
    if (!existsSync(target)) renameSync(folder, target);
  } finally {
    rmSync(scratch, { recursive: true });
  }
}

/** Unpacks Debian packages and the libraries that the machine lacks for them. */
export async function unpackDebian(folder: string, packages: readonly string[]): Promise<void> {
  const simulate = (): Promise<string> =>
    run(['apt-get', 'install', '--simulate', '--no-install-recommends', ...packages]);
  // A new machine has no package lists.
  const plan = await simulate().catch(() => run(['apt-get', 'update', '-qq']).then(simulate));
  const libraries = plan.match(/(?<=^Inst )\S*lib\S*/gm) ?? [];
  const names = new Set([...packages, ...libraries]);
  await run(['apt-get', 'download', '-qq', '-o', 'APT::Sandbox::User=root', ...names], { cwd: folder });
  for (const file of readdirSync(folder)) {
    await run(['dpkg', '--extract', file, '.'], { cwd: folder });
    rmSync(join(folder, file));
  }
}

export async function fetchPrograms(): Promise<void> {
  await Promise.all([
    cached(DEBIAN, async (folder) => {
      await unpackDebian(folder, DEBIAN_PACKAGES);
      for (const name of IPTABLES_COMMANDS) symlinkSync('xtables-nft-multi', join(folder, 'usr/sbin', name));
    }),
    cached(CONDA, (folder) => {
      rmSync(folder, { recursive: true });
      return run(['micromamba', 'create', '-qy', '--no-deps', '-p', folder, '-c', 'conda-forge', ...CONDA_PACKAGES]);
    }),
  ]);
}

/** Builds with a copy of the reference's go.mod, to which Go may add. */
export async function goBuild(folder: string, packages: readonly string[]): Promise<void> {
  for (const file of ['go.mod', 'go.sum']) copyFileSync(join(REFERENCE_MODULE, file), join(folder, file));
  const version = await run(['go', 'list', '-m', '-f', '{{.Version}}', 'k8s.io/kubernetes'], { cwd: folder });
  const ldflags = `-ldflags=-s -w -X k8s.io/component-base/version.gitVersion=${version.trim()}`;
  await run(['go', 'build', '-mod=mod', ldflags, '-o', '.', ...packages], { cwd: folder });
}

export function buildNodePrograms(): Promise<void> {
  const packages = ['kubelet', 'kube-proxy'].map((name) => `k8s.io/kubernetes/cmd/${name}`);
  return cached(KUBELETS[RELEASE], (folder) => goBuild(folder, packages));
}
