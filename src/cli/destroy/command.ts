/** The flags of `gunwale destroy`. */

import { resolve } from 'node:path';
import type { Command } from 'commander';
import { httpsUrl, workerName } from '../deploy/flags.ts';
import type { DestroyFlags } from './flags.ts';

export function declareDestroy(program: Command): void {
  program
    .command('destroy')
    .description('delete a deployment from Cloudflare, with all of its clusters')
    .option('--dry-run', 'only list what would be deleted and what would be left')
    .option('--backup <file>', 'first save and verify a backup, and stop if that fails')
    .option('--no-backup', 'do not offer a backup')
    .option('--yes', 'ask nothing; saves a backup only with --backup')
    .option(
      '--force',
      'delete the Worker even if other Workers depend on it, or a cluster is protected or cannot be checked',
    )
    .option('--data <dir>', 'the data folder of gunwale deploy', '.gunwale')
    .option('--name <name>', "name of the Worker (the data folder's, or gunwale)", workerName)
    .option('--account-id <id>', 'Cloudflare account, if the login has several')
    .option('--server <url>', 'where to list and back up the clusters, if that address is not found', httpsUrl)
    .action(async (flags: DestroyFlags) =>
      (await import('./index.ts')).destroy({ ...flags, data: resolve(flags.data) }),
    );
}
