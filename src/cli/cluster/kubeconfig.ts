import type { Command } from 'commander';
import type { CredentialRequest, NewCredential } from '../../apiserver/tenants/credentials.ts';
import { kubeconfig } from '../../local/kubeconfig.ts';
import { duration } from '../../local/options.ts';
import { clusterPath, managementCommand, systemClient } from '../management.ts';
import { say } from '../output.ts';
import { clusterUrl, subdomainUrl, type TargetFlags } from '../target.ts';

interface Flags extends TargetFlags {
  user?: string;
  group?: string[];
  expires: string;
  subdomain?: boolean;
}

export function declareKubeconfig(parent: Command): void {
  managementCommand(parent, 'kubeconfig <name>', "print a kubeconfig with a new token, an administrator's by default")
    .option('--user <name>', 'user name; has only the permissions that the cluster grants it')
    .option('--group <name>', 'group of the user; repeatable', (group, groups: string[] = []) => [...groups, group])
    .option('--expires <duration>', 'how long the token is valid', '24h')
    .option('--subdomain', 'use the address NAME.HOST, for clients that drop the path /clusters/NAME')
    .action(printKubeconfig);
}

async function printKubeconfig(name: string, flags: Flags): Promise<void> {
  const expirationSeconds = duration('expires', flags.expires);
  const request: CredentialRequest = { user: flags.user, groups: flags.group, expirationSeconds };
  const system = systemClient(flags);
  const path = clusterPath(name, 'kubeconfig');
  const { server, authority, serverName } = system.target;
  const url = (flags.subdomain ? subdomainUrl : clusterUrl)(server, name);
  const { id, user, token, expiresAt } = await system.json<NewCredential>('POST', path, request);
  // Distinct names let kubectl merge the kubeconfigs of several clusters.
  const names = { context: name, user: `${user}@${name}` };
  process.stdout.write(kubeconfig(url, authority, { token }, serverName || undefined, names));
  say(`Issued credential ${id} for ${user}, valid until ${expiresAt}.`);
}
