import { mkdirSync, readlinkSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const POLL_MS = 100;

/**
 * Runs `step` in one process of a checkout at a time. The lock is a link to the holder's process id. It runs before any
 * package is installed, so it cannot use one.
 * @param {string} root
 * @param {string} name
 * @param {(line: string) => void} say
 * @param {() => Promise<void>} step
 */
export async function withLock(root, name, say, step) {
  const path = join(root, 'build', `${name}.lock`);
  mkdirSync(join(root, 'build'), { recursive: true });
  for (let told = false; !acquire(path); await sleep(POLL_MS)) {
    const holder = holderOf(path);
    if (holder === undefined) continue;
    if (!isRunning(holder)) rmSync(path, { force: true });
    else if (!told) {
      say(`Waiting for process ${holder}, which holds ${path} …`);
      told = true;
    }
  }
  try {
    await step();
  } finally {
    rmSync(path, { force: true });
  }
}

/** @param {string} path */
function acquire(path) {
  try {
    symlinkSync(String(process.pid), path);
    return true;
  } catch (error) {
    if (error.code === 'EEXIST') return false;
    throw error;
  }
}

/** @param {string} path */
function holderOf(path) {
  try {
    return Number(readlinkSync(path));
  } catch (error) {
    if (error.code === 'ENOENT') return undefined;
    throw error;
  }
}

/** @param {number} pid In a new container, this process can have the id of a dead holder. */
function isRunning(pid) {
  try {
    return pid !== process.pid && process.kill(pid, 0);
  } catch (error) {
    return error.code === 'EPERM';
  }
}
