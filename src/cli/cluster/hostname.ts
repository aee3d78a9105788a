/** `cluster hostname`: prints the generated names of an Ingress, so that a chart can be told them. */

import type { Command } from 'commander';
import { oneLine } from '../../local/terminal.ts';
import { INGRESS_NAMES_PATH, type IngressNames } from '../../machinery/meta/ingress.ts';
import { clusterName, managementCommand, repeatable } from '../shared/management.ts';
import type { TargetFlags } from '../shared/target.ts';
import { accessCluster } from './access.ts';

interface Flags extends TargetFlags {
  namespace: string;
  host?: string[];
  url?: true;
}

export function declareHostname(parent: Command): void {
  managementCommand(
    parent,
    'hostname <name> <ingress>',
    'print the generated names of an Ingress, even before it exists',
  )
    .option('-n, --namespace <name>', 'namespace of the Ingress', 'default')
    .option('--host <host>', 'the name for a rule with this host; repeatable', repeatable)
    .option('--url', 'print URLs, with their port')
    .action(printNames);
}

async function printNames(name: string, ingress: string, flags: Flags): Promise<void> {
  const query = new URLSearchParams({ namespace: flags.namespace, name: ingress });
  for (const host of flags.host ?? []) query.append('host', host);
  const { client, issued } = await accessCluster({ ...flags, cluster: clusterName(name) }, 'gunwale-hostname');
  const { names } = await client
    .json<IngressNames>('GET', `${INGRESS_NAMES_PATH}?${query}`)
    .finally(() => issued?.revoke().catch(() => {}));
  process.stdout.write(names.map(({ hostname, origin }) => `${oneLine(flags.url ? origin : hostname)}\n`).join(''));
}
