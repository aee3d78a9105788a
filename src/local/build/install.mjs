import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { runNpm } from '../npm.mjs';
import { withLock } from './build-lock.mjs';

/**
 * Runs `npm ci` when node_modules is missing or does not match package-lock.json.
 * Throws when npm cannot be started or fails.
 */
export async function install(root, say) {
  if (isInstalled(root)) return;
  await withLock(root, 'install', say, async () => {
    if (isInstalled(root)) return;
    say('Installing dependencies (npm ci) …');
    await runNpm(root, 'ci');
  });
}

export function isInstalled(root) {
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
