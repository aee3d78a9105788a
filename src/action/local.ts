/** A cluster on the runner: `gunwale run` in the background, from the main step to the post step. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { processInfo } from '../local/platform/process-info.ts';
import { type Cluster, GUNWALE } from './command.ts';
import { annotate, saveState } from './runner.ts';

const POLL_MS = 50;
/** The pods of container nodes get up to 60 s. */
const STOP_MS = 80_000;

const readyFile = (folder: string): string => join(folder, 'cluster.json');
const logFile = (folder: string): string => join(folder, 'server.log');
const lastLines = (folder: string): string => readFileSync(logFile(folder), 'utf8').split('\n').slice(-30).join('\n');

export async function startLocal(folder: string, flags: readonly string[]): Promise<Cluster> {
  const hold = [process.execPath, join(import.meta.dirname, 'hold.ts'), readyFile(folder)];
  // The runner waits for a process that keeps the step's output open.
  const output = openSync(logFile(folder), 'a');
  const server = spawn(process.execPath, [GUNWALE, 'run', ...flags, '--', ...hold], {
    env: { ...process.env, TMPDIR: folder },
    stdio: ['ignore', output, output],
    detached: true,
  });
  await once(server, 'spawn');
  saveState('pid', String(server.pid));
  server.unref();
  while (!existsSync(readyFile(folder))) {
    if (server.exitCode !== null || server.signalCode !== null)
      throw new Error(`The cluster did not start.\n${lastLines(folder)}`);
    await sleep(POLL_MS);
  }
  const cluster = JSON.parse(readFileSync(readyFile(folder), 'utf8')) as Cluster;
  // Without a data folder, it starts empty.
  return { ...cluster, mayHaveUrls: flags.some((flag) => /^--data(=|$)/.test(flag)) };
}

export async function stopLocal(folder: string, pid: number): Promise<void> {
  // The id alone could be another process's by now, or a zombie's in a container that has no init process.
  const isRunning = (): Promise<boolean> =>
    processInfo.invocation(pid).then(
      ({ args }) => args.join(' ').includes(readyFile(folder)),
      () => false,
    );
  if (!(await isRunning())) {
    if (existsSync(readyFile(folder))) annotate('warning', `The cluster stopped during the job.\n${lastLines(folder)}`);
    return;
  }
  // After SIGKILL, the server's reaper ends its children.
  for (const signal of ['SIGTERM', 'SIGKILL']) {
    if (await isRunning()) process.kill(pid, signal);
    for (const deadline = Date.now() + STOP_MS; (await isRunning()) && Date.now() < deadline;) await sleep(POLL_MS);
  }
}
