import { spawn } from 'node:child_process';
import { projectFolder } from './project.ts';

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** Runs a command with its output on this terminal and forwards signals to it; resolves with its exit code. */
export function run(binary: string, args: string[], env: NodeJS.ProcessEnv = {}): Promise<number> {
  const child = spawn(binary, args, {
    stdio: ['ignore', 'inherit', 'inherit'],
    cwd: projectFolder,
    env: { ...process.env, ...env },
  });
  const end = () => child.kill('SIGTERM');
  const forward = (signal: NodeJS.Signals) => child.kill(signal);
  process.once('exit', end).once('disconnect', end);
  for (const signal of SIGNALS) process.on(signal, forward);
  return new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('exit', (code) => {
      process.off('exit', end).off('disconnect', end);
      for (const signal of SIGNALS) process.off(signal, forward);
      resolve(code ?? 1);
    });
  });
}
