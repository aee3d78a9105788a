/** What the clients of the management API share. */

import type { Command } from 'commander';
import { CLUSTER_NAME, CLUSTERS_PATH } from '../../apiserver/tenants/cluster-resource.ts';
import { UsageError } from '../../local/usage.ts';
import { Client } from './client.ts';
import { ignoreClosedPipe } from './output.ts';
import { clusterAt, clusterUrl, findTarget, type TargetFlags, withTargetFlags } from './target.ts';

/** `usage` is the name and arguments, such as `get <name>`. */
export function managementCommand(parent: Command, usage: string, summary: string): Command {
  return withTargetFlags(parent.command(usage).description(summary)).hook('preAction', ignoreClosedPipe);
}

/** Collects the values of a flag that may be given several times. */
export const repeatable = (value: string, values: string[] = []): string[] => [...values, value];

/** A client of cluster `system`, whichever cluster of the deployment the kubeconfig's path names. */
export function systemClient(flags: TargetFlags, timeoutMs?: number): Client {
  const { file, connection } = findTarget(flags);
  const own = clusterAt(connection.server);
  const ifUnauthorized =
    own === 'system'
      ? undefined
      : `${file} is a kubeconfig of cluster ${own}, but this command needs the operator's (operator.kubeconfig) or an owner's.`;
  return new Client({ ...connection, server: clusterUrl(connection.server, 'system'), ifUnauthorized }, timeoutMs);
}

/** An empty name, as from an unset shell variable, would address every cluster. */
export function clusterName(text: string): string {
  if (CLUSTER_NAME.test(text)) return text;
  throw new UsageError(
    `${JSON.stringify(text)} is not a cluster name: use up to 63 lowercase letters, digits and inner hyphens.`,
  );
}

export function clusterPath(name: string, subresource?: string): string {
  return `${CLUSTERS_PATH}/${clusterName(name)}${subresource === undefined ? '' : `/${subresource}`}`;
}

export const writeQuery = (dryRun = false): string => `?fieldValidation=Strict${dryRun ? '&dryRun=All' : ''}`;

/** An empty name, as from an unset shell variable, would address every owner. */
export function ownerName(text: string): string {
  if (text === '') throw new UsageError("The owner's user name is empty.");
  return text;
}
