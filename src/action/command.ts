/** Installs and runs the `gunwale` command of the action's own checkout. */

import { type SpawnSyncReturns, spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { PACKAGE_COMMANDS } from '../cli/package-commands.ts';
import { buildClientOnly } from '../local/build/client.mjs';
import { projectFolder } from '../local/project.ts';
import { shellWord } from '../util/shell.ts';
import { addPath, exportVariable, log } from './runner.ts';

export const GUNWALE: string = join(import.meta.dirname, '../cli/gunwale.mjs');

/** What the main step gives to later steps. */
export interface Cluster {
  name: string;
  kubeconfig: string;
  /** For management commands. */
  systemKubeconfig: string;
  /** Set if it may start with Ingresses or HTTPRoutes that are served. Other clusters are not asked, which saves time. */
  mayHaveUrls?: boolean;
}

/** Caches would otherwise outlive the job in the home folder of a self-hosted runner. */
const cachesIn = (folder: string): Record<string, string> => ({
  GUNWALE_CACHE_DIR: join(folder, 'credentials'),
  KUBECACHEDIR: join(folder, 'discovery'),
});

/** It uses only `folder`, because another use of the action may have removed its own. */
export function runGunwale(folder: string, ...args: string[]): SpawnSyncReturns<string> {
  const env = { ...process.env, ...cachesIn(folder), PATH: join(folder, 'bin') + delimiter + process.env.PATH };
  return spawnSync(join(folder, 'bin/gunwale'), args, {
    env,
    encoding: 'utf8',
    maxBuffer: Number.POSITIVE_INFINITY,
  });
}

/** Returns the standard output of a command that must succeed. */
export function gunwale(folder: string, ...args: string[]): string {
  const { error, status, signal, stdout, stderr } = runGunwale(folder, ...args);
  if (error) throw error;
  if (status !== 0) throw new Error(stderr || `gunwale ended with ${signal ?? status}.`);
  log(stderr);
  return stdout;
}

const execLine = (program: string): string => `exec ${shellWord(process.execPath)} ${shellWord(program)} "$@"`;

/**
 * Puts the command on the PATH of later steps. It keeps the runner's Node.js, whichever version the job sets up.
 * With `client`, the full package is installed only when a step runs a command that needs it. The client is built here,
 * because one from the deployment would give its operator the job's secrets.
 */
export async function install(folder: string, what: 'client' | 'package'): Promise<void> {
  const [bin, client] = [join(folder, 'bin'), join(folder, 'gunwale.cjs')];
  const full = execLine(GUNWALE);
  const script =
    what === 'package' ? full : `case "$1" in ${PACKAGE_COMMANDS.join('|')}) ${full};; esac\n${execLine(client)}`;
  mkdirSync(bin);
  writeFileSync(join(bin, 'gunwale'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  try {
    if (what === 'client') await buildClientOnly(projectFolder, client);
    // The first run of a checkout installs its dependencies and builds it.
    log(gunwale(folder, '--version'));
  } catch (error) {
    throw new Error(`Gunwale could not be installed. That needs npm and its registry.\n${(error as Error).message}`);
  }
  addPath(bin);
  for (const [name, value] of Object.entries(cachesIn(folder))) exportVariable(name, value);
}
