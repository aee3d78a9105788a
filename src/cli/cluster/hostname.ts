/** `cluster hostname`: prints the generated names of an Ingress, HTTPRoute or Gateway, so that a chart can be told them. */

import type { Command } from 'commander';
import { oneLine } from '../../local/terminal.ts';
import { UsageError } from '../../local/usage.ts';
import { INGRESS_NAMES_PATH, type IngressNames, type ServedKind } from '../../machinery/meta/ingress.ts';
import { type Client, hasStatus } from '../shared/client.ts';
import { clusterName, managementCommand, repeatable } from '../shared/management.ts';
import { say } from '../shared/output.ts';
import type { TargetFlags } from '../shared/target.ts';
import { accessCluster } from './access.ts';
import { kindParameter, parseServed, type Served, servedPath, TOO_OLD } from './served.ts';

interface Flags extends TargetFlags {
  namespace: string;
  host?: string[];
  url?: true;
}

export function declareHostname(parent: Command): void {
  managementCommand(
    parent,
    'hostname <name> <ingress>',
    'print the generated names of an Ingress, httproute/NAME or gateway/NAME, even before it exists',
  )
    .option('-n, --namespace <name>', 'namespace of the Ingress, HTTPRoute or Gateway', 'default')
    .option('--host <host>', 'the name for a rule with this host; repeatable', repeatable)
    .option('--url', 'print URLs, with their port')
    .action(printNames);
}

/** False if that cannot be told. */
async function isOnlyRoute(client: Client, namespace: string, name: string): Promise<boolean> {
  const exists = (kind: ServedKind): Promise<boolean | undefined> =>
    client.text('GET', servedPath(kind, namespace, name)).then(
      () => true,
      (error: unknown) => (hasStatus(error, 404) ? false : undefined),
    );
  return (await exists('HTTPRoute')) === true && (await exists('Ingress')) === false;
}

/** A bare name always means an Ingress, so that the result does not depend on what exists yet. */
async function readNames(client: Client, { kind, name }: Served, flags: Flags): Promise<IngressNames> {
  const [{ namespace }, sent] = [flags, kindParameter(kind)];
  const query = new URLSearchParams({ ...sent, namespace, name });
  for (const host of flags.host ?? []) query.append('host', host);
  const response = await client.json<IngressNames>('GET', `${INGRESS_NAMES_PATH}?${query}`);
  // A server of 0.4.0 ignores the kind, and gives an Ingress's names.
  if (sent.kind !== undefined && response.kind !== sent.kind) throw new UsageError(TOO_OLD);
  if (kind === undefined && (await isOnlyRoute(client, namespace, name)))
    say(`This is the name of an Ingress that does not exist. For the HTTPRoute, write httproute/${name}.`);
  return response;
}

async function printNames(name: string, argument: string, flags: Flags): Promise<void> {
  const served = parseServed(argument);
  const { client, issued } = await accessCluster({ ...flags, cluster: clusterName(name) }, 'gunwale-hostname');
  const { names } = await readNames(client, served, flags).finally(() => issued?.revoke().catch(() => {}));
  process.stdout.write(names.map(({ hostname, origin }) => `${oneLine(flags.url ? origin : hostname)}\n`).join(''));
}
