/** The flags of `cluster create --from-kubeconfig`. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { CLUSTER_NAME } from '../../apiserver/tenants/cluster-resource.ts';
import { UsageError } from '../../local/usage.ts';

export interface ImportFlags {
  fromKubeconfig?: string;
  fromContext?: string;
  namespaces?: string[];
  includeSecrets?: 'helm' | 'all';
}

/** An empty list, as from an unset shell variable, must not mean all namespaces. */
function namespaceList(text: string, earlier: string[] = []): string[] {
  const names = text.split(',').map((name) => name.trim());
  const wrong = names.find((name) => !CLUSTER_NAME.test(name));
  if (wrong !== undefined) throw new InvalidArgumentError(`${JSON.stringify(wrong)} is not a namespace name.`);
  return [...new Set([...earlier, ...names])];
}

export function withImportFlags(command: Command): Command {
  const dependent = [
    new Option('--from-context <name>', 'context of that kubeconfig (its current one)'),
    new Option('--namespaces <list>', 'copy only these namespaces, and the cluster-scoped objects').argParser(
      namespaceList,
    ),
    new Option('--include-secrets <which>', "copy Secret values: only Helm's release records, or all").choices([
      'helm',
      'all',
    ]),
  ];
  const file = new Option('--from-kubeconfig <file>', 'copy the live Kubernetes cluster of this kubeconfig');
  for (const option of [file.conflicts(['from', 'fromSnapshot', 'wait', 'dryRun']), ...dependent])
    command.addOption(option);
  return command.hook('preAction', () => {
    const given = dependent.find((option) => command.getOptionValue(option.attributeName()) !== undefined);
    if (given !== undefined && command.getOptionValue(file.attributeName()) === undefined)
      throw new UsageError(`${given.long} needs --from-kubeconfig.`);
  });
}
