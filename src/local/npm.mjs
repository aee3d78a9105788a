// @ts-check

import { once } from 'node:events';
import { forwardSignals, spawnNpm } from './platform/system.mjs';

/** npm's warnings are about versions of Node.js that nothing here runs in. */
const QUIET = ['--no-audit', '--no-fund', '--loglevel=error'];
/** Overrides what an outer `npm install --global` or `npm pack --dry-run` passes down in the environment. */
const IN_FOLDER = ['--prefix=.', '--global=false', '--location=project', '--dry-run=false', '--include=dev'];

/**
 * Runs npm on the package.json in `folder`. Throws if it cannot be started or fails.
 * @param {string} folder
 * @param {string[]} args
 * @returns {Promise<void>}
 */
export async function runNpm(folder, ...args) {
  const npm = spawnNpm([...args, ...QUIET, ...IN_FOLDER], { cwd: folder, stdio: ['ignore', 2, 2] });
  forwardSignals(npm);
  const [code, signal] = await once(npm, 'exit');
  if (code !== 0) throw new Error(`npm ${args[0]} failed (${signal ?? code}).`);
}
