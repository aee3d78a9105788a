/** `gunwale envtest DIR`: scripts that stand in for the binaries of controller-runtime's envtest. */

import { lstatSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Release } from '../../machinery/api/releases.ts';
import { shellWord } from '../../util/shell.ts';
import { isWindows } from '../platform/system.mjs';
import { projectFile } from '../project.ts';
import { UsageError } from '../usage.ts';

const HEADER = '#!/bin/sh\n# Written by gunwale envtest.\n';
const MAX_SCRIPT_BYTES = 65_536;
const LAUNCHERS = { etcd: 'TEST_ASSET_ETCD', 'kube-apiserver': 'TEST_ASSET_KUBE_APISERVER' };

/** envtest runs `--help` before every start, so that does not load Node.js. */
function scriptOf(name: string, release: Release | undefined): string {
  const version = release ? `export GUNWALE_ENVTEST_VERSION="\${GUNWALE_ENVTEST_VERSION:-${release}}"\n` : '';
  return `${HEADER}[ "\${1-}" != --help ] || exec echo "Gunwale's ${name} for envtest; see gunwale envtest --help."
${version}node=${shellWord(process.execPath)}
[ -x "$node" ] || node=node
exec "$node" ${shellWord(projectFile('src/cli/gunwale.mjs'))} envtest-${name} "$@"
`;
}

function isReplaceable(path: string): boolean {
  const file = lstatSync(path, { throwIfNoEntry: false });
  if (file === undefined) return true;
  return file.isFile() && file.size < MAX_SCRIPT_BYTES && readFileSync(path, 'utf8').startsWith(HEADER);
}

/** Returns the shell commands that select the launchers. Throws UsageError if another file is in the way. */
export function writeLaunchers(dir: string, release?: Release): string {
  if (isWindows) throw new UsageError('The envtest launchers are shell scripts, which Windows cannot run: use WSL.');
  if (dir === '') throw new UsageError('The folder name is empty.');
  const folder = resolve(dir);
  const names = Object.keys(LAUNCHERS);
  mkdirSync(folder, { recursive: true });
  const foreign = names.map((name) => join(folder, name)).find((path) => !isReplaceable(path));
  if (foreign !== undefined)
    throw new UsageError(`${foreign} exists and was not written by gunwale envtest: choose another folder.`);
  for (const name of names) {
    // Other suites may be running the launcher.
    const temporary = join(folder, `.${name}.${process.pid}`);
    writeFileSync(temporary, scriptOf(name, release), { mode: 0o755 });
    renameSync(temporary, join(folder, name));
  }
  return Object.entries(LAUNCHERS)
    .map(([name, variable]) => `export ${variable}=${shellWord(join(folder, name))}\n`)
    .join('');
}
