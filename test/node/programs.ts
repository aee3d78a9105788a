/** The programs of a test node. They are unpacked into a cache and never installed, so no service starts. */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { BINARIES } from '../bench/reference.ts';
import { run } from './run.ts';

export const CACHE = join(dirname(BINARIES), 'gunwale-node');
export const DEBIAN = join(CACHE, 'debian');
export const CONDA = join(CACHE, 'conda');

/** 1.34 comes from conda-forge. 1.36 is built from source, like the reference. */
export const KUBELETS = { '1.34': join(CONDA, 'bin'), '1.36': BINARIES };
export type KubeletVersion = keyof typeof KUBELETS;

const DEBIAN_PACKAGES = [
  'containerd',
  'runc',
  'containernetworking-plugins',
  'iptables',
  'busybox-static',
  'catatonit',
];
const CONDA_PACKAGES = ['kubernetes-node=1.34.3', 'coredns'];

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
  const plan = await run(['apt-get', 'install', '--simulate', '--no-install-recommends', ...packages]);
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
      for (const name of ['iptables', 'ip6tables'].flatMap((base) => [base, `${base}-save`, `${base}-restore`]))
        symlinkSync('xtables-nft-multi', join(folder, 'usr/sbin', name));
    }),
    cached(CONDA, (folder) => {
      rmSync(folder, { recursive: true });
      return run(['micromamba', 'create', '-qy', '--no-deps', '-p', folder, '-c', 'conda-forge', ...CONDA_PACKAGES]);
    }),
  ]);
}
