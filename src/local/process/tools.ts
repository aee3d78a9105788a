import { spawn } from 'node:child_process';
import { forwardSignals, signalChild } from '../platform/system.mjs';
import { projectFolder } from '../project.ts';

/** Runs a command with its output on this terminal and forwards signals to it; resolves with its exit code. */
export function run(binary: string, args: string[], env: NodeJS.ProcessEnv = {}): Promise<number> {
  const child = spawn(binary, args, {
    stdio: ['ignore', 'inherit', 'inherit'],
    cwd: projectFolder,
    env: { ...process.env, ...env },
  });
  const end = () => signalChild(child, 'SIGTERM');
  process.once('exit', end).once('disconnect', end);
  forwardSignals(child);
  return new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('exit', (code) => {
      process.off('exit', end).off('disconnect', end);
      resolve(code ?? 1);
    });
  });
}
