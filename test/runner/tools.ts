/** A suite's PATH. It has only what the suite declares, so that a well-equipped machine hides no missing declaration. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { shellWord } from '../../src/util/shell.ts';
import { findProgram, machineFolders } from './find-program.ts';
import { kubectlPath } from './kubectl.ts';

/** Git, procps, and the shells and utilities of Debian's essential packages. */
const UTILITIES = `
  [ awk base64 basename bash cat chmod cksum cmp comm cp cut date dd df diff dirname du echo egrep env expr false find
  getconf git grep gzip head hostname id install kill ln ls mkdir mkfifo mktemp mv nice nohup nproc od paste pgrep printf ps pwd
  readlink realpath rm rmdir sed seq setsid sh sha256sum sleep sort stat stty tac tail tar tee test timeout touch tr
  true tty uname uniq wc which whoami xargs yes`
  .trim()
  .split(/\s+/);

/** These find compilers, hooks or their own helpers on PATH, so they get the machine's after the suite's. */
const WITH_HELPERS = /^(apt-get|dpkg|go|python3|chromium.*|google-chrome)$/;

export interface Tools extends Disposable {
  env: { PATH: string; KUBECTL?: string };
}

/** A new folder with the utilities, Node.js, npm, kubectl and those of `programs` that the machine has. */
export function provideTools(programs: readonly string[]): Tools {
  const folder = mkdtempSync(join(tmpdir(), 'gunwale-tools-'));
  const folders = [...machineFolders(), '/usr/sbin', '/sbin'];
  const paths = new Map([
    ...[...UTILITIES, ...programs].map((name) => [name, findProgram(name, folders)] as const),
    ...nodePrograms(),
    ['kubectl', kubectlPath()],
  ]);
  for (const [name, path] of paths) {
    if (path === undefined) continue;
    if (WITH_HELPERS.test(name)) writeFileSync(join(folder, name), wrapper(path, folders), { mode: 0o755 });
    else symlinkSync(path, join(folder, name));
  }
  const remove = (): void => rmSync(folder, { recursive: true, force: true });
  process.on('exit', remove);
  return {
    env: { PATH: folder, ...(paths.get('kubectl') !== undefined && { KUBECTL: join(folder, 'kubectl') }) },
    [Symbol.dispose](): void {
      process.off('exit', remove);
      remove();
    },
  };
}

const wrapper = (path: string, folders: readonly string[]): string =>
  `#!/bin/sh\nPATH=$PATH:${shellWord(folders.join(delimiter))} exec ${shellWord(path)} "$@"\n`;

let machineNode: string | undefined;

/** The user's own Node.js and npm. A version manager's shim would not run without the rest of PATH. */
function nodePrograms(): [name: string, path: string | undefined][] {
  const shim = findProgram('node') ?? process.execPath;
  machineNode ??= execFileSync(shim, ['-p', 'process.execPath'], { encoding: 'utf8' }).trim();
  const folders = [dirname(machineNode), ...machineFolders()];
  return ['node', 'npm', 'npx'].map((name) => [name, findProgram(name, folders)]);
}
