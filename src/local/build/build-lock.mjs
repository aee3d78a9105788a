import { mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const POLL_MS = 100;
/** A lock that stays empty for longer was left by a crash. */
const WRITE_MS = 5000;

/**
 * Runs `step` in one process of a checkout at a time. The lock is a file with the holder's process id. It runs before any
 * package is installed, so it cannot use one.
 * @param {string} root
 * @param {string} name
 * @param {(line: string) => void} say
 * @param {() => Promise<void>} step
 */
export async function withLock(root, name, say, step) {
  const path = join(root, 'build', `${name}.pid`);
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
    writeFileSync(path, String(process.pid), { flag: 'wx' });
    return true;
  } catch (error) {
    if (error.code === 'EEXIST') return false;
    throw error;
  }
}

/** @param {string} path */
function holderOf(path) {
  try {
    const pid = Number(readFileSync(path, 'utf8'));
    return pid > 0 || Math.abs(Date.now() - statSync(path).mtimeMs) > WRITE_MS ? pid : undefined;
  } catch (error) {
    if (error.code === 'ENOENT') return undefined;
    throw error;
  }
}

/** @param {number} pid In a new container, this process can have the id of a dead holder. */
function isRunning(pid) {
  try {
    return pid > 0 && pid !== process.pid && process.kill(pid, 0);
  } catch (error) {
    return error.code === 'EPERM';
  }
}
