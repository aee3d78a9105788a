/** Reads single facts from a backup, without reading all of it. */
import type { Buffer } from 'node:buffer';
import { type ClusterObject, TENANCY_VERSION } from '../../apiserver/tenants/cluster-resource.ts';
import { fieldsOf } from '../../management/snapshots/format.ts';
import type { BackupFile, SectionSummary } from './file.ts';
import { initialSectionState, sectionLines } from './section.ts';

const CLUSTER_LINE = '{"resource":"clusters"';

/** Undefined for any other line of the section of `system`. */
export function clusterIn(line: Buffer): ClusterObject | undefined {
  if (line.toString('latin1', 0, CLUSTER_LINE.length) !== CLUSTER_LINE) return undefined;
  const cluster = fieldsOf(line).object as ClusterObject;
  return cluster.apiVersion === TENANCY_VERSION ? cluster : undefined;
}

/** None if the backup lacks `system`. Throws SnapshotError, at the latest at the end, if that section is damaged. */
export async function* clusterObjects(backup: BackupFile): AsyncGenerator<ClusterObject, void> {
  if (!backup.manifest.clusters.some(({ name }) => name === 'system')) return;
  for await (const { line } of sectionLines(backup.section('system'), initialSectionState())) {
    const cluster = clusterIn(line);
    if (cluster !== undefined) yield cluster;
  }
}

export async function summaryOf(backup: BackupFile, name: string): Promise<SectionSummary> {
  const state = initialSectionState();
  for await (const _ of sectionLines(backup.section(name), state)) if (state.header !== undefined) break;
  return { head: state.head!, revision: state.header!.revision };
}
