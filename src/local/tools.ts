import { spawn } from 'node:child_process';
import { projectFolder } from './project.ts';

/** Runs a command with its output on this terminal; resolves with its exit code. */
export function run(binary: string, args: string[], env: NodeJS.ProcessEnv = {}): Promise<number> {
  const child = spawn(binary, args, {
    stdio: ['ignore', 'inherit', 'inherit'],
    cwd: projectFolder,
    env: { ...process.env, ...env },
  });
  const end = () => child.kill('SIGTERM');
  process.once('exit', end);
  return new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('exit', (code) => {
      process.off('exit', end);
      resolve(code ?? 1);
    });
  });
}
