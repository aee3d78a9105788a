import { spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';

const LOG_LINES_SHOWN = 15;

export interface Daemon {
  /** Aborts when the process ends, with the end of its log as the reason. */
  ended: AbortSignal;
  stop(): Promise<void>;
}

/** Starts a server that cannot outlive this process's exit. Its data is disposable, so it is stopped with SIGKILL. */
export function startDaemon(program: string, flags: readonly string[], logFolder: string): Daemon {
  const name = basename(program);
  const logFile = join(logFolder, `${name}.log`);
  const log = openSync(logFile, 'w');
  const child = spawn(program, flags, { stdio: ['ignore', log, log] });
  closeSync(log);
  const kill = (): void => void child.kill('SIGKILL');
  process.on('exit', kill);
  const ended = new AbortController();
  child.on('error', (error) => ended.abort(error));
  child.on('exit', () => {
    const tail = readFileSync(logFile, 'utf8').trimEnd().split('\n').slice(-LOG_LINES_SHOWN).join('\n');
    ended.abort(new Error(`${name} exited:\n${tail}`));
  });
  const closed = new Promise((resolve) => child.on('close', resolve));
  return {
    ended: ended.signal,
    async stop() {
      kill();
      await closed;
      process.off('exit', kill);
    },
  };
}
