/** The command of `gunwale run` as a child process. */

import type { ChildProcess } from 'node:child_process';
import { constants } from 'node:os';
import { isatty } from 'node:tty';
import { OWN_SESSION, spawnProgram, startReaper } from '../platform/children.ts';
import { signalChild } from '../platform/system.mjs';

/** A shell's exit codes. */
const NOT_EXECUTABLE = 126;
const NOT_FOUND = 127;

export const exitCodeOf = (signal: NodeJS.Signals): number => 128 + constants.signals[signal];

/**
 * On a terminal the command shares our process group, which lets it read the keyboard and receive Ctrl-C. Elsewhere it gets
 * its own, so that signals reach its children too.
 */
export class UserCommand {
  readonly exitCode: Promise<number>;
  readonly #child: ChildProcess;
  readonly #ownGroup = ![0, 1, 2].some(isatty);
  readonly #reaper = startReaper();

  constructor([program, ...args]: readonly string[], env: NodeJS.ProcessEnv, say: (line: string) => void) {
    const child = spawnProgram(program!, args, { stdio: 'inherit', env, ...(this.#ownGroup && OWN_SESSION) });
    this.#child = child;
    if (child.pid !== undefined) this.#reaper.watch([this.#ownGroup ? -child.pid : child.pid]);
    this.exitCode = new Promise((resolve) => {
      child.on('error', ({ code }: NodeJS.ErrnoException) => {
        say(`gunwale: ${program}: ${code === 'ENOENT' ? 'command not found' : `cannot be executed (${code})`}`);
        resolve(code === 'ENOENT' ? NOT_FOUND : NOT_EXECUTABLE);
      });
      child.on('exit', (code, signal) => resolve(code ?? exitCodeOf(signal!)));
    });
  }

  signal(signal: NodeJS.Signals): void {
    // The terminal has sent SIGINT, and many programs skip their cleanup on a second one.
    if (this.#ownGroup || signal !== 'SIGINT') signalChild(this.#child, signal, { group: this.#ownGroup });
  }

  /** Kills what is left of it. */
  close(): void {
    this.signal('SIGKILL');
    this.#reaper.watch([]);
    this.#reaper.end();
  }
}
