import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';

/** The released versions, whose data and wire formats the current code must accept. The first two were both 0.1.0. */
export const FIRST_RELEASE = '4803aff7439e3d17ed793ff6f7593e125bdd11c5';
export const RELEASE_0_1_0 = 'f110e012b771208ff53de5fee563940164e7efdc';
export const RELEASE_0_2_0 = '282d5846a7e33e8465127f4cfd7c5ae0e3d779d9';
export const RELEASE_0_3_0 = 'b41c2d2037b661ca732bfee20e28518e1ec470f4';
export const RELEASE_0_4_0 = 'f1ed1190be0e3c48dfa132f59fc7b2cfe4a73338';

const CHECKOUT = join(import.meta.dirname, '../..');
/** Packages that the release opens by path. Its imports resolve upward to the checkout's node_modules. */
const LINKED_PACKAGES = ['@kubernetes', 'kubernetes-types', 'node', 'wrangler'];

/**
 * Unpacks a release from git, once, and returns its project folder. It uses the checkout's installed packages but has
 * its own build outputs. Throws when the checkout lacks the commit.
 */
export function releaseFolder(release: string = FIRST_RELEASE, checkout: string = CHECKOUT): string {
  const cache = join(checkout, 'node_modules/.cache/gunwale-releases');
  const folder = join(cache, release.slice(0, 7));
  if (existsSync(folder)) return folder;
  requireCommit(release, checkout);
  mkdirSync(cache, { recursive: true });
  const staging = mkdtempSync(`${folder}-`);
  try {
    unpack(release, checkout, staging);
    renameSync(staging, folder);
  } catch (error) {
    rmSync(staging, { recursive: true, force: true });
    // A concurrent test may have unpacked it first.
    if (!existsSync(folder)) throw error;
  }
  return folder;
}

function requireCommit(release: string, checkout: string): void {
  if (spawnSync('git', ['cat-file', '-e', `${release}^{commit}`], { cwd: checkout }).status === 0) return;
  throw new Error(
    `This test needs release commit ${release.slice(0, 7)}, which git cannot find in ${checkout}. ` +
      'Use a full clone, or run `git fetch --unshallow` in a shallow one.',
  );
}

function unpack(release: string, checkout: string, folder: string): void {
  const archive = execFileSync('git', ['archive', release, '.', ':!test'], { cwd: checkout, maxBuffer: Infinity });
  execFileSync('tar', ['-xmf', '-'], { cwd: folder, input: archive });
  const modules = join(folder, 'node_modules');
  mkdirSync(modules);
  for (const name of LINKED_PACKAGES) {
    symlinkSync(relative(modules, join(checkout, 'node_modules', name)), join(modules, name));
  }
  // The release's launcher runs `npm ci` unless this file is at least as new as its lockfile.
  writeFileSync(join(modules, '.package-lock.json'), '{}\n');
}
