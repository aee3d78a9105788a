/** Saves every cluster of a deployment that can be read. */

import type { Buffer } from 'node:buffer';
import {
  CLUSTERS_PATH,
  type ClusterObject,
  firstUidOf,
  isBuiltIn,
  isReady,
} from '../../apiserver/tenants/cluster-resource.ts';
import { BACKUP_PATH, type ClusterNames } from '../../management/backup/protocol.ts';
import { checkObject } from '../../management/snapshots/checks.ts';
import { chunksOf } from '../../management/snapshots/format.ts';
import { type Client, hasStatus } from '../shared/client.ts';
import { say } from '../shared/output.ts';
import { progressPrinter, warnOfOmissions } from '../snapshot/source.ts';
import { clusterIn } from './contents.ts';
import type { BackupEncoder } from './file.ts';
import { initialSectionState, sectionLines } from './section.ts';

const CHUNK_BYTES = 1 << 20;

/** Has the operator's token and the URL of `default`. */
export type Operator = Pick<Client, 'json' | 'transfer'>;

interface Wanted {
  name: string;
  /** Of the Cluster object. */
  uid?: string | undefined;
  /** Whether it had never served when `system` was saved. One that is being restored after its deletion has. */
  isNew?: boolean;
  isRestoring?: boolean;
  visit?: (line: Buffer) => void;
}

/** The file. `system` comes first, and its Cluster objects say which others there are. */
export async function* backupChunks(operator: Operator, encoder: BackupEncoder): AsyncGenerator<Uint8Array, void> {
  const created = new Map<string, Wanted>();
  const note = (line: Buffer): void => {
    const cluster = clusterIn(line);
    if (cluster === undefined) return;
    const { metadata } = cluster;
    const isNew = !isReady(cluster) && firstUidOf(cluster) === metadata.uid;
    const isRestoring = !isNew && !isReady(cluster);
    if (!isBuiltIn(metadata.name) && metadata.deletionTimestamp === undefined)
      created.set(metadata.name, { name: metadata.name, uid: metadata.uid, isNew, isRestoring });
  };
  yield* encoder.header();
  // The operator's first request creates `system`. If this fails, so does the next step, with the reason.
  await operator.json('GET', '/clusters/system/version').catch(() => undefined);
  yield* saveCluster(operator, encoder, { name: 'system', visit: note });
  if (encoder.manifest.clusters.length === 0)
    for (const name of await namesInDirectory(operator).catch(() => [])) created.set(name, { name });
  yield* saveCluster(operator, encoder, { name: 'default' });
  for (const wanted of created.values()) yield* saveCluster(operator, encoder, wanted);
  yield* encoder.end();
}

/** A cluster with an object that cannot be restored counts as missing, so that it does not stop a rebuild of the others. */
async function* saveCluster(
  operator: Operator,
  encoder: BackupEncoder,
  { name, uid = '', isNew, isRestoring, visit }: Wanted,
): AsyncGenerator<Uint8Array, void> {
  const state = initialSectionState();
  const progress = progressPrinter();
  let failure: Error | undefined;
  async function* lines(): AsyncGenerator<Buffer, void> {
    const { body } = await operator.transfer('GET', `/clusters/${name}${BACKUP_PATH}/section`);
    for await (const { line, kind } of sectionLines(body, state)) {
      if (!state.head?.ref.uid.includes(uid)) throw new Error('it was deleted and created again meanwhile');
      if (kind === 'object')
        failure ??= await checkObject(line, state.objects).then(
          () => undefined,
          (error: Error) => error,
        );
      progress(`Saving ${name}: ${state.objects} objects`);
      visit?.(line);
      yield line;
    }
  }
  try {
    yield* encoder.section(name, chunksOf(lines(), CHUNK_BYTES));
    encoder.sections.set(name, { head: state.head!, revision: state.header!.revision });
    warnOfOmissions(`the backup of cluster ${name}`, state);
  } catch (error) {
    if (isNew) return say(`Skipped cluster ${name}, which has not served yet.`);
    if (uid !== '' && (await isDeleted(operator, name, uid)))
      return say(`Skipped cluster ${name}, which was deleted meanwhile.`);
    failure = isRestoring
      ? new Error('its restore is unfinished: wait for "gunwale backup restore", or repeat it')
      : (error as Error);
  }
  if (failure !== undefined) encoder.manifest.missing.push({ name, reason: failure.message });
}

function isDeleted(operator: Operator, name: string, uid: string): Promise<boolean> {
  return operator.json<ClusterObject>('GET', `/clusters/system${CLUSTERS_PATH}/${name}`).then(
    ({ metadata }) => metadata.uid !== uid || metadata.deletionTimestamp !== undefined,
    (error: unknown) => hasStatus(error, 404),
  );
}

export async function namesInDirectory(operator: Operator): Promise<string[]> {
  const all: string[] = [];
  for (;;) {
    const { names, more } = await operator.json<ClusterNames>('GET', `${BACKUP_PATH}/names?after=${all.at(-1) ?? ''}`);
    all.push(...names);
    if (!more) return all;
  }
}
