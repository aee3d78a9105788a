/** `gunwale destroy`. Nothing changes before the confirmation, and the data folder changes last. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { DEPLOYMENT } from '../../local/data/data-folder.ts';
import { lockFolder } from '../../local/data/folder-lock.ts';
import { dropContexts } from '../../local/kubeconfig/context-upkeep.ts';
import { STOP_SIGNALS } from '../../local/process/signals.ts';
import { oneLine } from '../../local/terminal.ts';
import { UsageError } from '../../local/usage.ts';
import { type DeploymentRecord, readRecord, readRootKey } from '../deploy/state.ts';
import { chooseWorker, nameFlag, openTarget, type WorkerTarget } from '../deploy/target.ts';
import { ignoreClosedPipe, say } from '../shared/output.ts';
import {
  type Access,
  addressesOf,
  checkKey,
  connect,
  describeClusters,
  isOwnUrl,
  type NoAccess,
  reach,
  withoutKeyAdvice,
} from './access.ts';
import { checkBackupFile, defaultBackupFile, saveVerified } from './backup.ts';
import type { DestroyFlags } from './flags.ts';
import { forgetDeployment, keptRows, staleKubeconfigs } from './folder.ts';
import { deletedRows, formatRows, leftRows, type Row } from './listing.ts';
import { askToDestroy } from './prompt.ts';
import { deleteWorker, findWorker, type Worker } from './worker.ts';

interface Inputs extends WorkerTarget {
  flags: DestroyFlags;
  record: DeploymentRecord;
  ring: string | undefined;
}

const print = (text: string): unknown => process.stdout.write(text);

export async function destroy(flags: DestroyFlags): Promise<void> {
  // A regular exit stops wrangler. It is deferred so that a backup can remove its partial file.
  for (const signal of STOP_SIGNALS) process.on(signal, () => setImmediate(() => process.exit(130)));
  ignoreClosedPipe();
  const folder = join(flags.data, DEPLOYMENT);
  const lock = existsSync(folder) && !flags.dryRun ? await lockFolder(folder) : undefined;
  try {
    const record = readRecord(flags.data);
    const choice = chooseWorker(flags, record);
    const { name } = choice.config;
    const ring = readRing(flags.data, name);
    if (typeof flags.backup === 'string') await checkBackupFile(flags.backup);
    say(`Looking up the Worker ${name} …`);
    const inputs = { ...(await openTarget(choice)), flags, record, ring };
    const worker = await findWorker(inputs.account, name, flags.force === true);
    await (worker === undefined ? finishEarlierRun(inputs) : destroyWorker(inputs, worker));
  } finally {
    lock?.close();
  }
}

function readRing(data: string, name: string): string | undefined {
  try {
    return readRootKey(data, process.env.GUNWALE_ROOT_KEY);
  } catch (error) {
    throw error instanceof UsageError ? new UsageError(`${error.message}\n${withoutKeyAdvice(name)}`) : error;
  }
}

async function destroyWorker(inputs: Inputs, worker: Worker): Promise<void> {
  const { flags, account, record, ring } = inputs;
  const hasKey = await checkKey(worker, ring);
  if (record.url !== undefined && !isOwnUrl(worker, record.url))
    throw new UsageError(
      `${flags.data} belongs to the deployment at ${record.url}, which is not an address of the Worker ${worker.name} in this account. Check your login, --account-id and CLOUDFLARE_ENV. If the address has changed, pass --name, another --data and GUNWALE_ROOT_KEY. Nothing was changed.`,
    );
  const addresses = addressesOf(worker, record.url);
  const access = await reach(worker, ring, flags.server ? [flags.server] : addresses);
  const left = [...leftRows(worker), ...keptRows(flags.data, ring !== undefined)];
  const { lines, protectedNames = [], blocked } = await describeClusters(worker, access);
  const deleted = deletedRows(worker, addresses, lines);
  print(formatRows('To be deleted:', [...deleted, ['Kubeconfigs', staleKubeconfigs(flags.data, record)]]));
  print(formatRows('To be left:', left));
  print(formatRows('These depend on the Worker and would break:', [['Workers', worker.dependants ?? []]]));
  if (blocked !== undefined && !flags.force)
    throw new UsageError(
      `The clusters can be neither backed up nor checked for deletion protection (${blocked.message}). To delete them all the same, pass --force, which also ignores other Workers that depend on this one. Nothing was changed.`,
    );
  if ('reason' in access) print(`The clusters cannot be listed or backed up, because ${oneLine(access.reason)}.\n`);
  if (flags.backup && 'reason' in access)
    throw new UsageError('No backup is possible, so nothing was deleted. To go on without one, omit --backup.');
  if (protectedNames.length > 0 && !flags.force)
    throw new UsageError(
      `These clusters have deletion protection: ${oneLine(protectedNames.join(', '))}. Run "gunwale cluster update NAME --no-deletion-protection" for each, or pass --force, which also ignores other Workers that depend on this one. Nothing was changed.`,
    );
  if (worker.dependants?.length && !flags.force) {
    const obstacle = 'Other Workers depend on this one: remove their bindings, or pass --force.';
    if (!flags.dryRun) throw new UsageError(`${obstacle} Nothing was changed.`);
    say(`Warning: without --dry-run, this command would refuse. ${obstacle}`);
  }
  if (flags.dryRun) return void print('Dry run: nothing was deleted or saved.\n');

  // Otherwise a script that runs in the wrong folder would delete whichever deployment has the default name.
  if (flags.yes && !(flags.name ?? record.name) && !hasKey && 'reason' in access)
    throw new UsageError(
      `${flags.data} has no deployment on record. To delete the Worker ${worker.name}, pass ${nameFlag(worker.name)}. Nothing was changed.`,
    );
  const backup = await confirm(flags, worker.name, access);
  if (backup && 'operator' in access) await saveVerified(backup, access);
  say(`Deleting the Worker ${worker.name}${backup ? '' : ' without a backup'} …`);
  await deleteWorker(account, worker, flags.force === true);
  print(`Deleted the Worker ${worker.name} and all of its clusters.\n\n`);
  const saved: Row = ['Backup', backup ? [`${backup}: gunwale deploy and gunwale backup restore bring it back`] : []];
  print(formatRows('Left:', [...left, saved]));
  forgetDeployment(flags.data, { ...record, worker: worker.name, workerAccountId: account.id });
  for (const url of addresses) await dropContexts({ url });
}

/** Returns the file for the backup, if one is wanted. */
async function confirm(flags: DestroyFlags, name: string, access: Access | NoAccess): Promise<string | undefined> {
  const given = flags.backup || undefined;
  if (flags.yes) return given;
  if (!process.stdin.isTTY)
    throw new UsageError(
      'Nothing was changed. To confirm, run this in a terminal or pass --yes, with --backup FILE for a backup.',
    );
  const offer = flags.backup === undefined && 'operator' in access ? defaultBackupFile(name) : undefined;
  return (await askToDestroy(name, offer)) ? offer : given;
}

/** The Worker is gone, or this is the wrong account. */
async function finishEarlierRun({ flags, config, record, ring }: Inputs): Promise<void> {
  const missing = `The Worker ${config.name} does not exist in this account`;
  if (record.url !== undefined && ring !== undefined && (await connect(record.url, ring).catch(() => undefined)))
    throw new UsageError(
      `${missing}, but ${record.url} still serves the deployment. Check your login, --account-id and CLOUDFLARE_ENV. If it has just been deleted, try again in a minute. Nothing was changed.`,
    );
  print(`${missing}, so there is nothing to delete${flags.backup ? ' or to back up' : ''}.\n`);
  if (record.url === undefined) return;
  const stale: Row = ['Kubeconfigs', staleKubeconfigs(flags.data, record)];
  print(`\n${formatRows('To be deleted:', [stale])}`);
  print(formatRows('Left:', [...leftRows(undefined), ...keptRows(flags.data, ring !== undefined)]));
  if (flags.dryRun) return void print('Dry run: nothing was deleted or saved.\n');
  // Without the key, these files may be the last way into a deployment in another account.
  await confirm({ ...flags, backup: false }, config.name, { reason: missing });
  forgetDeployment(flags.data, record);
  await dropContexts({ url: record.url });
  print(`Removed the deployment from ${flags.data}.\n`);
}
