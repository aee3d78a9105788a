/** Starts child processes, and makes sure that they end, on each operating system. */

import { type SpawnOptions, spawn } from 'node:child_process';
import { spawn as crossSpawn } from 'cross-spawn';
import { isWindows } from './system.mjs';

/** Starts a program that the user has named. On Windows, that may be a batch file such as `npm.cmd`. */
export const spawnProgram = ((program: string, args: string[], options: SpawnOptions) =>
  isWindows ? crossSpawn(program, args, options) : spawn(program, args, options)) as typeof spawn;

/** Keeps the terminal's Ctrl-C from a child. On Windows a child ends with its parent, unless it is detached. */
export const OWN_SESSION: Pick<SpawnOptions, 'detached' | 'windowsHide'> = { detached: !isWindows, windowsHide: true };

// Reads lines of process ids from the launcher. When the launcher is gone, the ids of the last line are killed.
// The pause lets the processes that write to the folder die first.
const SCRIPT = `while read -r line; do last=$line; done; [ -z "$last" ] || kill -9 $last 2>/dev/null
  [ ! -d "$1" ] || { sleep 1; rm -rf "$1"; }`;
const WINDOWS_SCRIPT = `process.stdin.resume().on('close', () =>
  require('fs').promises.rm(process.argv[1], { recursive: true, force: true, maxRetries: 20 }))`;

/** Makes sure that no child outlives the launcher, not even one killed with SIGKILL. */
export interface Reaper {
  /** Replaces the list of processes to kill. */
  watch(pids: number[]): void;
  /** Ends the reaper; the processes of the last list are killed. */
  end(): void;
}

/** Starts a shell in a session of its own that holds one end of a pipe to this process. It also removes `folder`. */
export function startReaper(folder = ''): Reaper {
  if (isWindows && folder === '') return { watch() {}, end() {} };
  const [program, ...args] = isWindows ? [process.execPath, '-e', WINDOWS_SCRIPT] : ['/bin/sh', '-c', SCRIPT, 'reaper'];
  const shell = spawn(program!, [...args, folder], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  });
  shell.on('error', () => {});
  shell.stdin.on('error', () => {});
  shell.unref();
  return {
    watch: (pids) => {
      shell.stdin.write(`${pids.join(' ')}\n`);
    },
    end: () => {
      shell.stdin.end();
    },
  };
}
