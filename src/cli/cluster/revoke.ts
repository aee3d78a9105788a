import { type Command, InvalidArgumentError } from 'commander';
import { type ClusterObject, kubeconfigSecretOf } from '../../apiserver/tenants/cluster-resource.ts';
import type { Revocation } from '../../apiserver/tenants/credentials.ts';
import { UsageError } from '../../local/usage.ts';
import type { Client } from '../shared/client.ts';
import { clusterPath, managementCommand, systemClient } from '../shared/management.ts';
import { say } from '../shared/output.ts';
import type { TargetFlags } from '../shared/target.ts';

interface Flags extends TargetFlags {
  user?: string;
  id?: string;
  all?: true;
}

const ORIGINAL_CREDENTIALS: ReadonlyMap<string, string> = new Map([
  ['default', 'The kubeconfig that "start" or "deploy" wrote stays valid: docs/security.md says how to replace it.'],
  ['system', 'The operator token stays valid: "gunwale root-key rotate" replaces it.'],
]);

/** Otherwise only the last value would be revoked. */
function once(value: string, previous: string | undefined): string {
  if (previous !== undefined) throw new InvalidArgumentError('Pass this option once.');
  return value;
}

export function declareRevoke(parent: Command): void {
  managementCommand(parent, 'revoke <name>', 'revoke issued credentials and end their watches and log streams')
    .option('--user <name>', 'all credentials of this user', once)
    .option('--id <id>', 'one credential, as listed by "cluster credentials"', once)
    .option('--all', 'all issued credentials, also those of nodes, which must then join again')
    .action(revoke);
}

/** The controller replaces a revoked token there. The permission to revoke does not imply that to read the Cluster. */
async function warnOfSecret(system: Client, name: string): Promise<void> {
  const cluster = await system.json<ClusterObject>('GET', clusterPath(name)).catch(() => undefined);
  const secret = cluster && kubeconfigSecretOf(cluster);
  if (secret !== undefined)
    say(
      `Warning: whoever may read the Secret ${secret.namespace}/${secret.name} in cluster system keeps access, because its token is renewed. To end that, run "gunwale cluster update ${name} --no-kubeconfig-secret".`,
    );
}

async function revoke(name: string, flags: Flags): Promise<void> {
  const [selector, other] = (['user', 'id', 'all'] as const).filter((flag) => flags[flag] !== undefined);
  if (selector === undefined || other !== undefined) throw new UsageError('Pass one of --user, --id and --all.');
  const value = String(flags[selector]);
  const path = `${clusterPath(name, 'credentials')}?${new URLSearchParams({ [selector]: value })}`;
  const system = systemClient(flags);
  const { items, unconfirmedReplicas, nodeCredentials } = await system.json<Revocation>('DELETE', path);
  if (name !== 'system') await warnOfSecret(system, name);
  if (items.length === 0 && !nodeCredentials && !flags.all)
    throw new UsageError(`Cluster ${name} has no valid credential with ${selector} ${JSON.stringify(value)}.`);
  say(`Revoked ${items.length} credential${items.length === 1 ? '' : 's'} of cluster ${name}.`);
  if (nodeCredentials) say(`Revoked ${nodeCredentials} of the credentials of nodes, which revoked hosts had obtained.`);
  if (unconfirmedReplicas > 0)
    say(`Warning: ${unconfirmedReplicas} of its replicas did not confirm this, and may still serve them stale reads.`);
  const note = flags.all && ORIGINAL_CREDENTIALS.get(name);
  if (note) say(note);
}
