/** Runs programs as a user would, without the developer's Cloudflare login and without wrangler's own network calls. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { AddressInfo, Server } from 'node:net';
import { join } from 'node:path';
import { projectFile } from '../../../src/local/project.ts';
import { shellWord } from '../../../src/util/shell.ts';

export interface Outcome {
  code: number | null;
  stdout: string;
  stderr: string;
}

export interface Running {
  child: ChildProcess;
  ended: Promise<Outcome>;
  /** Resolves with the output so far once it contains `text`. Rejects if the program ends first. */
  printed(text: string): Promise<string>;
  /** Interrupts the whole process group, as Ctrl-C does. */
  stop(): Promise<Outcome>;
}

export const OFFLINE = {
  WRANGLER_SEND_METRICS: 'false',
  WRANGLER_SEND_ERROR_REPORTS: 'false',
  WRANGLER_HIDE_BANNER: 'true',
  CLOUDFLARE_CF_FETCH_ENABLED: 'false',
  npm_config_update_notifier: 'false',
};

export function launch([program, ...args]: string[], cwd: string, env: NodeJS.ProcessEnv = {}): Running {
  const child = spawn(program!, args, {
    cwd,
    env: { PATH: process.env.PATH, HOME: join(cwd, '.home'), ...OFFLINE, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
  });
  const output = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const) child[name].on('data', (chunk) => (output[name] += chunk));
  const ended = once(child, 'close').then(([code]): Outcome => ({ code, ...output }));
  const running = (): boolean => child.exitCode === null && child.signalCode === null;
  return {
    child,
    ended,
    printed: async (text) => {
      while (!(output.stdout + output.stderr).includes(text)) {
        if (!running()) throw new Error(`${program} ended before "${text}":\n${output.stdout}${output.stderr}`);
        await new Promise((resolve) => setTimeout(resolve, 50));
      }
      return output.stdout + output.stderr;
    },
    stop: () => {
      if (running()) process.kill(-child.pid!, 'SIGINT');
      return ended;
    },
  };
}

export function gunwale(args: string[], cwd: string, env?: NodeJS.ProcessEnv): Running {
  return launch([process.execPath, projectFile('src/cli/gunwale.mjs'), ...args], cwd, env);
}

/** Runs the command in a pseudo-terminal, and types `keys` at each question. All its output is in `stdout`. */
export async function inTerminal(args: string[], keys: string, cwd: string, env?: NodeJS.ProcessEnv): Promise<Outcome> {
  const command = [process.execPath, projectFile('src/cli/gunwale.mjs'), ...args].map(shellWord).join(' ');
  const child = spawn('script', ['-qec', `exec ${command}`, '/dev/null'], {
    cwd,
    env: { PATH: process.env.PATH, HOME: join(cwd, '.home'), ...OFFLINE, ...env },
  });
  let [stdout, answered] = ['', 0];
  child.stdout.on('data', (chunk) => {
    stdout += chunk;
    for (; answered < stdout.split('[y/N]').length - 1; answered++) child.stdin.write(keys);
  });
  return { code: (await once(child, 'close'))[0], stdout, stderr: '' };
}

/** Standard output of a program that must succeed. */
export async function outputOf({ ended }: Running): Promise<string> {
  const { code, stdout, stderr } = await ended;
  if (code !== 0) throw new Error(`Exit code ${code}:\n${stdout}${stderr}`);
  return stdout;
}

/** Listens on a free loopback port and returns it. */
export async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}
