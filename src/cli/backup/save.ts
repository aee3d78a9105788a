/** Saves every cluster of a deployment that can be read. */
import type { Buffer } from 'node:buffer';
import type { FileHandle } from 'node:fs/promises';
import { BACKUP_PATH, type ClusterNames } from '../../management/backup/protocol.ts';
import { chunksOf, fieldsOf } from '../../management/snapshots/format.ts';
import { type ClusterObject, isBuiltIn, TENANCY_VERSION } from '../../tenants/cluster-resource.ts';
import type { Client } from '../client.ts';
import { progressPrinter } from '../snapshot/source.ts';
import { BackupWriter, type Manifest } from './file.ts';
import { initialSectionState, sectionLines } from './section.ts';

const CHUNK_BYTES = 1 << 20;
const CLUSTER_LINE = '{"resource":"clusters"';

/** Has the operator's token and the URL of `default`. */
export type Operator = Pick<Client, 'json' | 'transfer'>;

/** `system` comes first, and its Cluster objects say which others there are. */
export async function writeBackup(
  operator: Operator,
  file: FileHandle,
  rootKey: string,
  folder: Manifest['folder'],
): Promise<Manifest> {
  const writer = await BackupWriter.open(file, rootKey);
  const missing: Manifest['missing'] = [];
  const progress = progressPrinter();

  async function save(name: string, uid?: string, visit?: (line: Buffer) => void): Promise<boolean> {
    const state = initialSectionState();
    async function* lines(): AsyncGenerator<Buffer, void> {
      const { body } = await operator.transfer('GET', `/clusters/${name}${BACKUP_PATH}/section`);
      for await (const { line } of sectionLines(body, state)) {
        if (!state.head?.ref.uid.includes(uid ?? '')) throw new Error('it was deleted and created again meanwhile');
        progress(`Saving ${name}: ${state.objects} objects`);
        visit?.(line);
        yield line;
      }
    }
    try {
      await writer.add(name, chunksOf(lines(), CHUNK_BYTES));
      return true;
    } catch (error) {
      if (isFileError(error)) throw error;
      missing.push({ name, reason: (error as Error).message });
      return false;
    }
  }

  const created = new Map<string, string | undefined>();
  const note = (line: Buffer): void => {
    if (line.toString('latin1', 0, CLUSTER_LINE.length) !== CLUSTER_LINE) return;
    const { apiVersion, metadata } = fieldsOf(line).object as ClusterObject;
    if (apiVersion === TENANCY_VERSION && !isBuiltIn(metadata.name) && metadata.deletionTimestamp === undefined)
      created.set(metadata.name, metadata.uid);
  };
  // The operator's first request creates `system`. If this fails, so does the next step, with the reason.
  await operator.json('GET', '/clusters/system/version').catch(() => undefined);
  if (!(await save('system', undefined, note)))
    for (const name of await namesInDirectory(operator).catch(() => [])) created.set(name, undefined);
  await save('default');
  for (const [name, uid] of created) await save(name, uid);
  return writer.finish({ missing, folder });
}

const isFileError = (error: unknown): boolean =>
  ['write', 'ftruncate'].includes((error as NodeJS.ErrnoException).syscall ?? '');

async function namesInDirectory(operator: Operator): Promise<string[]> {
  const all: string[] = [];
  for (;;) {
    const { names, more } = await operator.json<ClusterNames>('GET', `${BACKUP_PATH}/names?after=${all.at(-1) ?? ''}`);
    all.push(...names);
    if (!more) return all;
  }
}
