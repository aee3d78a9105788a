/** `--add-context` of the commands that manage a deployment. */

import { type Command, InvalidArgumentError } from 'commander';
import { type ContextFlags, contextFlags, contextName, contextNameOf } from '../../local/flags/context.ts';
import type { NewContext } from '../../local/kubeconfig/contexts.ts';
import type { Deployment } from '../../local/kubeconfig/marks.ts';
import { followLinks } from '../../local/kubeconfig/user-paths.ts';
import { clusterName } from './management.ts';
import { clusterUrl, findTarget, namedKubeconfig, type TargetFlags } from './target.ts';

function readName(text: string): string {
  try {
    return contextName.read(text);
  } catch (error) {
    throw new InvalidArgumentError(`It ${(error as Error).message}.`);
  }
}

export const withContextFlags = (command: Command): Command =>
  command
    .option('--add-context', contextFlags.flags['add-context'].help)
    .option('--context-name <name>', contextFlags.flags['context-name'].help, readName);

export function deploymentOf(flags: TargetFlags): Deployment {
  const { connection, localData } = findTarget(flags);
  return { url: clusterUrl(connection.server, 'default'), data: localData && followLinks(localData) };
}

/** The context that the flags ask for, if any. Throws UsageError if it could not be added. */
export async function wantedContext(
  cluster: string,
  flags: TargetFlags & ContextFlags & { user?: string | undefined },
): Promise<NewContext | undefined> {
  const name = contextNameOf(flags, clusterName(cluster), flags.user);
  if (name === undefined) return undefined;
  const context = { name, mark: { cluster, ...deploymentOf(flags) }, inUse: namedKubeconfig(flags) };
  (await import('../../local/kubeconfig/contexts.ts')).checkContext(context);
  return context;
}
