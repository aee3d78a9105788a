// @ts-check
// A newer Node.js for Gunwale alone, on machines that have an older one. Only a checkout puts it on npm's PATH.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { runNpm } from './npm.mjs';
import { NODE_PACKAGE, userCacheFolder } from './platform/system.mjs';

/** Later releases need libatomic, which a machine with an older Node.js may lack. */
const MAJOR = '24';
const FILE = join(`${NODE_PACKAGE.name}-${MAJOR}`, basename(NODE_PACKAGE.binary));

/** @type {(version: string) => boolean} */
export const isNodeAtLeast = (version) => process.versions.node.localeCompare(version, 'en', { numeric: true }) >= 0;

/** Whether this Node.js has all that Gunwale uses. */
export const isCurrentNode = isNodeAtLeast(`${MAJOR}.5`);
/** The oldest Node.js that runs the bundles. */
export const OLDEST_RUNTIME = '20.18';
/** Whether this Node.js can use an HTTPS proxy. */
export const supportsProxies = isCurrentNode || (isNodeAtLeast('22.21') && !isNodeAtLeast('23'));

/** @type {(root: string) => string} Where the install script puts it. */
export const nodeInPackage = (root) => join(root, 'build', FILE);
/** @type {() => string} Where a command puts it, because the package may be read-only. */
export const nodeInCache = () => join(userCacheFolder(), 'gunwale', FILE);

/**
 * The Node.js to continue in. Undefined if this one is current, or no other is installed.
 * @param {string} root The package or checkout.
 * @returns {string | undefined}
 */
export function findNode(root) {
  if (process.env.GUNWALE_NODE) return process.env.GUNWALE_NODE;
  if (isCurrentNode) return undefined;
  if (existsSync(nodeInPackage(root))) return nodeInPackage(root);
  try {
    return [nodeInCache()].find(existsSync);
  } catch {
    // The user has no home folder.
    return undefined;
  }
}

/**
 * Downloads it with npm, which knows the user's registry and checks the package. Concurrent calls are safe.
 * @param {string} target
 * @returns {Promise<string>} `target`
 */
export async function installNode(target) {
  const { name, binary } = NODE_PACKAGE;
  process.stderr.write(`Installing Node.js ${MAJOR} for Gunwale in ${dirname(target)} …\n`);
  mkdirSync(dirname(target), { recursive: true });
  const folder = mkdtempSync(`${target}-`);
  try {
    writeFileSync(join(folder, 'package.json'), JSON.stringify({ dependencies: { [name]: `^${MAJOR}.18.0` } }));
    await runNpm(folder, 'install', '--ignore-scripts', '--fetch-retries=1');
    const downloaded = join(folder, 'node_modules', name, binary);
    // It may need another C library than this machine's.
    execFileSync(downloaded, ['--version']);
    if (!existsSync(target)) renameSync(downloaded, target);
    return target;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * Installs it in the user's cache, or throws an error that says what to do instead.
 * @param {string} feature What this Node.js is too old for.
 * @returns {Promise<string>}
 */
export function requireNode(feature) {
  return installNode(nodeInCache()).catch(({ message }) => {
    throw new Error(
      `${feature} needs a newer Node.js than ${process.version}, and none could be installed: ${message}\nUse Node.js ${MAJOR}, or set GUNWALE_NODE to its path.`,
    );
  });
}
