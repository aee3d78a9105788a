import { spawn } from 'node:child_process';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { withLock } from './build-lock.mjs';

const ENDING = ['SIGINT', 'SIGTERM', 'SIGHUP'];
/** Overrides what an outer `npm install --global` or `npm pack --dry-run` passes down in the environment. */
const IN_PROJECT = ['--global=false', '--dry-run=false', '--include=dev'];

/**
 * Runs `npm ci` when node_modules is missing or does not match package-lock.json.
 * Throws when npm cannot be started or fails.
 */
export async function install(root, say) {
  if (isInstalled(root)) return;
  await withLock(root, 'install', say, async () => {
    if (!isInstalled(root)) await runNpm(root, say);
  });
}

async function runNpm(root, say) {
  say('Installing dependencies (npm ci) …');
  // Its warnings are about versions of Node.js that nothing here runs in.
  const npm = spawn('npm', ['ci', '--no-audit', '--no-fund', '--loglevel=error', `--prefix=${root}`, ...IN_PROJECT], {
    cwd: root,
    stdio: ['ignore', 2, 2],
  });
  const end = (signal) => npm.kill(signal);
  for (const signal of ENDING) process.on(signal, end);
  const outcome = await new Promise((resolve, reject) => {
    npm.on('error', reject);
    npm.on('exit', (code, signal) => resolve(signal ?? code));
  });
  for (const signal of ENDING) process.off(signal, end);
  if (outcome !== 0) throw new Error(`npm ci failed (${outcome}).`);
}

function isInstalled(root) {
  const files = ['package-lock.json', 'node_modules/.package-lock.json'].map((path) => join(root, path));
  const [lockedAt = 0, installedAt] = files.map(modified);
  if (installedAt === undefined) return false;
  if (installedAt >= lockedAt) return true;
  const [locked, installed] = files.map((file) => JSON.parse(readFileSync(file, 'utf8')).packages);
  return Object.entries(locked).every(
    ([path, { version, optional }]) =>
      path === '' || (path in installed ? installed[path].version === version : optional),
  );
}

function modified(path) {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs;
}
