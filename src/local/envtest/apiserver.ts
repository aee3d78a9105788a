import { start } from '../commands/start.ts';
import { dataFlags, withTemporaryFolder } from '../data/throwaway.ts';
import { refuseNodeFlags } from '../flags/nodes.ts';
import { parseFlags, printNotices } from '../flags/parse.ts';
import { envtestDefaults } from './defaults.ts';
import { etcdDataFolder } from './etcd.ts';

/** Stands in for kube-apiserver. Its data is in etcd's folder, so envtest decides whether that survives a restart. */
export async function apiserver(args: string[]): Promise<number> {
  const parsed = parseFlags(args);
  refuseNodeFlags(parsed);
  const defaults = envtestDefaults(parsed, process.env);
  const startIn = (folder: string): Promise<number> => start([...defaults, ...dataFlags(parsed, folder), ...args]);
  const folder = await etcdDataFolder(parsed.given['etcd-servers'] ?? '');
  if (folder !== undefined) return startIn(folder);
  if (!('data' in parsed.given))
    printNotices(['--etcd-servers is not the etcd of gunwale envtest, so the data is deleted when the server stops.']);
  return withTemporaryFolder(startIn);
}
