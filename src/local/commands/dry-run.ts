/** `--dry-run` of the commands that run a local server. */

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { startCluster } from '../cluster.ts';
import { assertDataFolder } from '../data/data-folder.ts';
import { isLocked } from '../data/folder-lock.ts';
import { FolderVersion, forDataFolder, printDryRun } from '../data/version-change.ts';
import { acceptingRelease } from '../flags/release-check.ts';
import type { Options } from '../options.ts';
import { localRootKey } from '../pki/root-key.ts';
import { checkInputs } from '../setup.ts';
import { runningEndpoint } from '../transport/open.ts';
import { say } from '../usage.ts';

/** Asks the folder's server if one is running, and otherwise starts one that serves nothing else. */
export async function dryRun(given: Options): Promise<number> {
  const options = forDataFolder(given);
  if (options.existing === undefined) return dryRunOfNewFolder(options);
  const runFile = join(options.data, 'run.json');
  if (existsSync(runFile) && (await isLocked(options.data))) {
    const settings = checkInputs(options);
    say('Note: the running server checks the change, against the feature gates and APIs that it was started with.');
    const { sockets } = JSON.parse(readFileSync(runFile, 'utf8')) as { sockets: string };
    const server = { address: runningEndpoint(sockets, 'api'), rootKey: await localRootKey(options.data) };
    await new FolderVersion(server, options, settings, say).untilSettled();
  } else await (await startCluster({ ...options, port: 0 }, say)).stop();
  return 0;
}

export function dryRunOfNewFolder(options: Options): number {
  checkInputs(options);
  assertDataFolder(options.data);
  printDryRun(`would be created with Kubernetes ${acceptingRelease(options)}`);
  return 0;
}
