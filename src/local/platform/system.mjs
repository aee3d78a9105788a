// @ts-check
// Only this folder knows which operating system runs Gunwale. This file is used before anything is installed or built,
// so it is JavaScript and imports no package.

import { spawn, spawnSync } from 'node:child_process';
import { linkSync, symlinkSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';

export const isWindows = process.platform === 'win32';
export const isLinux = process.platform === 'linux';

/** The npm package with Node.js for this machine, and the program's path in it. */
export const NODE_PACKAGE = {
  name: `node-${isWindows ? 'win' : process.platform}-${process.arch}`.replace('darwin-arm64', 'bin-$&'),
  binary: isWindows ? 'bin/node.exe' : 'bin/node',
};

/**
 * Through a symbolic link, a process keeps a valid path when the link is removed. Windows restricts those links.
 * @type {(program: string, link: string) => void}
 */
export const linkProgram = isWindows ? linkSync : symlinkSync;

/** @returns {string} */
export const userCacheFolder = () =>
  process.env.XDG_CACHE_HOME || (isWindows && process.env.LOCALAPPDATA) || join(homedir(), '.cache');

/**
 * @param {string[]} args Plain words: on Windows npm is a batch file, so a shell reads them.
 * @param {import('node:child_process').SpawnOptions} options
 * @returns {import('node:child_process').ChildProcess}
 */
export const spawnNpm = (args, options) =>
  isWindows ? spawn(`npm ${args.join(' ')}`, { ...options, shell: true }) : spawn('npm', args, options);

/**
 * Signals a child, or the process group that it leads. Windows can only kill a process. Its console sends Ctrl-C and
 * its own closing to every process, so those need no forwarding.
 * @param {import('node:child_process').ChildProcess} child
 * @param {NodeJS.Signals} signal
 * @param {{ group?: boolean }} options
 * @returns {void}
 */
export function signalChild(child, signal, { group = false } = {}) {
  if (child.pid === undefined) return;
  if (isWindows) {
    if (signal === 'SIGINT' || signal === 'SIGHUP' || (child.exitCode ?? child.signalCode) !== null) return;
    spawnSync('taskkill', ['/PID', String(child.pid), '/T', '/F'], { stdio: 'ignore', windowsHide: true });
  }
  if (isWindows || !group) return void child.kill(signal);
  try {
    process.kill(-child.pid, signal);
  } catch {
    // The group is empty.
  }
}

/**
 * Passes requests to stop on to a child until it exits.
 * @param {import('node:child_process').ChildProcess} child
 * @returns {void}
 */
export function forwardSignals(child) {
  for (const signal of /** @type {const} */ (['SIGINT', 'SIGTERM', 'SIGHUP'])) {
    const forward = () => signalChild(child, signal);
    const stop = () => process.off(signal, forward);
    process.on(signal, forward);
    child.once('exit', stop).once('close', stop);
  }
}
