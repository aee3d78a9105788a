import type { Command } from 'commander';
import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { FORMAT, updateRecord } from '../../local/data/data-folder.ts';
import { clusterPath, managementCommand, systemClient } from '../shared/management.ts';
import { say } from '../shared/output.ts';
import { findTarget, type TargetFlags } from '../shared/target.ts';
import { untilSettled, type WaitFlags, withWaitFlags } from './wait.ts';

export function declareEncrypt(parent: Command): void {
  withWaitFlags(
    managementCommand(parent, 'encrypt <name>', "encrypt a cluster's Secrets at rest and erase the plaintext"),
  )
    .option('--rotate-key', 'encrypt them with a new data key and drop the old one')
    .action(encrypt);
}

/** An unfinished rotation is resumed, not followed by another. */
function targetVersion({ spec, status }: ClusterObject, rotate = false): number {
  const current = status?.encryption?.keyVersion || 1;
  return Math.max(spec.encryption?.keyVersion ?? 0, rotate ? current + 1 : current);
}

async function encrypt(name: string, flags: TargetFlags & WaitFlags & { rotateKey?: true }): Promise<void> {
  const system = systemClient(flags);
  const cluster = await system.json<ClusterObject>('GET', clusterPath(name));
  const keyVersion = targetVersion(cluster, flags.rotateKey);
  if (cluster.status?.encryption?.keyVersion === keyVersion && !cluster.status.encryption.migrating) {
    say(`Cluster ${name} is already encrypted, with data key ${keyVersion}. --rotate-key replaces the key.`);
    return;
  }
  const patch = { metadata: { uid: cluster.metadata.uid }, spec: { encryption: { keyVersion } } };
  const changed = await system.json<ClusterObject>('PATCH', clusterPath(name), patch);
  const { localData } = findTarget(flags);
  // Earlier versions must refuse the folder from now on.
  if (name === 'default' && localData !== undefined) updateRecord(localData, { format: FORMAT });
  if (flags.wait) await untilSettled(system, changed, flags);
  say(`Cluster ${name} is ${flags.wait ? '' : 'being '}encrypted with data key ${keyVersion}.`);
}
