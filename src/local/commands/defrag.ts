import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { readRecord } from '../data/data-folder.ts';
import { defragment, describeUsage } from '../data/defrag.ts';
import { lockFolder } from '../data/folder-lock.ts';
import { planProcesses } from '../process/layout.ts';
import { UsageError } from '../usage.ts';

/** `gunwale defrag`: shrinks the files of a stopped local cluster. */
export async function defrag(folder: string): Promise<void> {
  const data = resolve(folder);
  const path = join(data, 'cluster.json');
  if (!existsSync(path)) throw new UsageError(`${data} holds no cluster of gunwale start: name one with --data.`);
  const record = readRecord(path);
  const lock = await lockFolder(data).catch((error: Error) => {
    throw error instanceof UsageError ? new UsageError(`${error.message} Stop the cluster first.`) : error;
  });
  try {
    const replicas = Array.from({ length: record.replicas }, (_, i) => i + 1);
    const disks = planProcesses(data, replicas, record.processes).map(({ disk }) => disk);
    process.stdout.write(`${describeUsage(await defragment(disks, 'all'))}\n`);
  } finally {
    lock.close();
  }
}
