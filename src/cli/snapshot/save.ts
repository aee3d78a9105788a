import { existsSync, realpathSync, renameSync, rmSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { constants } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { STOP_SIGNALS } from '../../local/process/signals.ts';
import { UsageError } from '../../local/usage.ts';
import { encrypted } from '../../management/snapshots/envelope.ts';
import { initialReadState } from '../../management/snapshots/format.ts';
import { type ConfirmFlags, confirm } from '../shared/confirm.ts';
import { fileVersion, keepFile, temporaryBeside } from '../shared/keep-file.ts';
import { say } from '../shared/output.ts';
import { foreignFile, headerOf, type Identity, identityIn, reasonToKeep } from './origin.ts';
import {
  type Findings,
  failure,
  type KeyFlags,
  partsOf,
  type SnapshotSource,
  secretOf,
  warnOfLimits,
  warnOfOmissions,
} from './source.ts';

export async function saveSnapshot(
  source: SnapshotSource,
  path: string,
  flags: KeyFlags & ConfirmFlags,
): Promise<void> {
  const secret = secretOf(flags);
  const warn = (file: string, reason: string | undefined): Promise<void> =>
    confirm([reason && `${file} is ${reason}. It will be kept beside the new file.`], flags);
  const foreign = await checkDestination(source, path, secret).catch((error: unknown) => {
    throw failure(`write ${path}`, error);
  });
  await warn(path, foreign);
  if (flags.dryRun)
    return void process.stdout.write(`Dry run: ${path} would be ${existsSync(path) ? 'replaced' : 'created'}.\n`);
  const state = initialReadState();
  const findings: Findings = {};
  const plain = partsOf(source, state, 'Saving', findings);
  // The objects are kept for inspection, but never in place of a file that can be restored.
  const suffix = (): string => (findings.fault === undefined ? '' : '.unrestorable');
  // Only now is it known what was saved, and the file may have changed meanwhile.
  const keeps = async (existing: string): Promise<boolean> => {
    if (foreign !== undefined && suffix() === '') return true;
    const reason = await reasonToKeep(existing, secret, state.header!, source.identify);
    await warn(path + suffix(), reason);
    return reason !== undefined;
  };
  const content = secret === undefined ? plain : encrypted(plain, 'passphrase', secret);
  const written = await replaceFile(path, content, suffix, keeps).catch((error: unknown) => {
    throw failure(`write ${path}`, error);
  });
  if (findings.fault !== undefined)
    throw new UsageError(
      `The snapshot cannot be restored: ${findings.fault}.\n${path} is unchanged, and the snapshot is in ${written}.`,
    );
  warnOfLimits(findings);
  warnOfOmissions(path, state);
  say(`Saved ${state.objects} objects at revision ${state.header!.revision} to ${path}.`);
  say(
    secret === undefined
      ? "The file holds the cluster's Secrets unencrypted, and is readable only by you. Use --key-file to encrypt it."
      : 'The file is encrypted, and cannot be restored without its passphrase.',
  );
}

async function checkDestination(
  source: SnapshotSource,
  path: string,
  secret: string | undefined,
): Promise<string | undefined> {
  const byHeader = async (): Promise<Identity> => identityIn(await headerOf(await source.open()));
  return foreignFile(destinationOf(path), secret, source.identify ?? byHeader);
}

/** Follows a symbolic link, which a rename would replace. */
export function destinationOf(path: string): string {
  const existing = statSync(path, { throwIfNoEntry: false });
  if (path === '-' || existing?.isFile() === false) throw new UsageError(`${path} is not a regular file.`);
  return existing === undefined ? join(realpathSync(dirname(path)), basename(path)) : realpathSync(path);
}

/**
 * The file changes only once all of its content is on disk. `suffix` is then added to its name, which is returned. If
 * `keeps` holds for the file of that name, or that file changes while `keeps` examines it, it stays beside the new one.
 */
export async function replaceFile(
  path: string,
  content: AsyncIterable<Uint8Array>,
  suffix = (): string => '',
  keeps: (existing: string) => boolean | Promise<boolean> = () => false,
): Promise<string> {
  const destination = destinationOf(path);
  const temporary = temporaryBeside(destination);
  const interrupt = (signal: NodeJS.Signals): void => {
    rmSync(temporary, { force: true });
    process.exit(128 + constants.signals[signal]);
  };
  for (const signal of STOP_SIGNALS) process.on(signal, interrupt);
  try {
    await writeFile(temporary, content, { flag: 'wx', mode: 0o600, flush: true });
    const written = destination + suffix();
    const examined = fileVersion(written);
    const isKept = examined !== undefined && ((await keeps(written)) || fileVersion(written) !== examined);
    if (isKept && existsSync(written)) keepFile(written);
    renameSync(temporary, written);
    return written;
  } finally {
    for (const signal of STOP_SIGNALS) process.off(signal, interrupt);
    rmSync(temporary, { force: true });
  }
}
