/** Runs the checks of a rebuild without a server. */

import { UsageError } from '../../local/usage.ts';
import { type SectionHead, unseal } from '../../management/backup/protocol.ts';
import { putOf } from '../../management/backup/records.ts';
import { checkObject } from '../../management/snapshots/checks.ts';
import { entryOf } from '../../management/snapshots/entries.ts';
import type { Chunks, SnapshotHeader } from '../../management/snapshots/format.ts';
import { progressPrinter } from '../snapshot/source.ts';
import type { BackupFile } from './file.ts';
import { initialSectionState, sectionLines } from './section.ts';

/** A section, or a plain snapshot, that can be restored. */
export interface VerifiedSection {
  name: string;
  head: SectionHead | undefined;
  header: SnapshotHeader;
  objects: number;
  /** Records and objects, bootstrap tokens included. */
  lines: number;
  checksum: string;
  open(): Chunks | Promise<Chunks>;
}

export async function verifySection(name: string, open: VerifiedSection['open']): Promise<VerifiedSection> {
  const state = initialSectionState();
  const progress = progressPrinter();
  let lines = 0;
  for await (const { line, kind } of sectionLines(await open(), state)) {
    if (kind === 'framing') continue;
    if (kind === 'object') await checkObject(line, state.objects);
    else (kind === 'record' ? putOf : entryOf)(line);
    lines++;
    progress(`Verifying ${name}: ${state.objects} objects`);
  }
  const { head, header, objects, checksum } = state;
  return { name, head, header: header!, objects, lines, checksum, open };
}

export function requireSection({ path, manifest: { clusters, missing } }: BackupFile, name: string): void {
  if (clusters.some((cluster) => cluster.name === name)) return;
  const reason = missing.find((cluster) => cluster.name === name)?.reason;
  throw new UsageError(`${path} does not hold cluster ${name}${reason ? `, which failed with ${reason}` : '.'}`);
}

/** Throws UsageError. */
export async function verifyCluster(backup: BackupFile, name: string): Promise<VerifiedSection> {
  requireSection(backup, name);
  try {
    const section = await verifySection(name, () => backup.section(name));
    if (!section.head || !(await unseal(section.head, backup.rootKey))) throw new Error('its keys do not decrypt');
    return section;
  } catch (error) {
    if (error instanceof UsageError) throw error;
    throw new UsageError(`${backup.path} is damaged in cluster ${name}: ${(error as Error).message}.`);
  }
}

export async function verifyBackup(backup: BackupFile): Promise<VerifiedSection[]> {
  const sections: VerifiedSection[] = [];
  const missing = new Set(backup.manifest.missing.map(({ name }) => name));
  for (const { name } of backup.manifest.clusters)
    if (!missing.has(name)) sections.push(await verifyCluster(backup, name));
  return sections;
}
