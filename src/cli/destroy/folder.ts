/** The data folder's part in `gunwale destroy`. Keys and the files of a local cluster are never touched. */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { DEPLOYMENT } from '../../local/data/data-folder.ts';
import { KUBECONFIG, OPERATOR_KUBECONFIG } from '../../local/kubeconfig/kubeconfig.ts';
import { type DeploymentRecord, rootKeyFile, writeRecord } from '../deploy/state.ts';
import { clusterUrl } from '../shared/target.ts';
import type { Row } from './listing.ts';

/** The kubeconfigs that name only this deployment, and that a later deploy writes again. */
export function staleKubeconfigs(data: string, { url, placement }: DeploymentRecord): string[] {
  if (url === undefined) return [];
  // A Worker with GUNWALE_CONFIG has no placement on record. The user made its kubeconfig, and needs it after a restore.
  const names = placement === undefined ? [OPERATOR_KUBECONFIG] : [KUBECONFIG, OPERATOR_KUBECONFIG];
  const paths = [data, join(data, DEPLOYMENT)].flatMap((folder) => names.map((name) => join(folder, name)));
  return paths.filter((path) => namesOnly(path, url));
}

function namesOnly(path: string, url: string): boolean {
  try {
    const { clusters } = parse(readFileSync(path, 'utf8'), { logLevel: 'error' }) as {
      clusters: { cluster: { server: string } }[];
    };
    return clusters.length > 0 && clusters.every(({ cluster }) => clusterUrl(cluster.server, 'default') === url);
  } catch {
    return false;
  }
}

/** The name and account stay on record. Without them, the next destroy or deploy would turn to the Worker `gunwale`. */
export function forgetDeployment(data: string, record: DeploymentRecord): void {
  if (record.url === undefined) return;
  for (const path of staleKubeconfigs(data, record)) rmSync(path, { force: true });
  const { name, accountId, worker, workerAccountId } = record;
  writeRecord(data, { name, accountId, worker, workerAccountId, flags: {} });
}

export function keptRows(data: string, hasKey: boolean): Row[] {
  const key = existsSync(rootKeyFile(data)) ? rootKeyFile(data) : '$GUNWALE_ROOT_KEY';
  return [
    ['Root key', hasKey ? [`${key}: keep it, because backups and scheduled snapshots need it`] : []],
    ['Local cluster', existsSync(join(data, 'cluster.json')) ? [`${data}; gunwale start writes its kubeconfigs`] : []],
  ];
}
