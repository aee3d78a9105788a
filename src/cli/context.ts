/** `gunwale context`: the contexts that `--add-context` has added. It needs no server. */

import type { Command } from 'commander';
import { markOf } from '../local/kubeconfig/marks.ts';
import { userKubeconfigs } from '../local/kubeconfig/user-paths.ts';
import { didYouMean } from '../local/suggest.ts';
import { UsageError } from '../local/usage.ts';
import { ignoreClosedPipe, type OutputFlags, outputOption, printAs, printTable, say } from './shared/output.ts';

const load = async () => ({
  ...(await import('../local/kubeconfig/contexts.ts')),
  ...(await import('../local/kubeconfig/transaction.ts')),
});

export function declareContextList(parent: Command): void {
  parent
    .command('list')
    .description('list the contexts that --add-context has added to your kubeconfig')
    .addOption(outputOption())
    .hook('preAction', ignoreClosedPipe)
    .action(list);
}

async function list({ output }: OutputFlags): Promise<void> {
  const { currentOf, entriesOf, readUserFiles } = await load();
  const files = readUserFiles();
  const items = entriesOf(files, ['context']).flatMap(({ name, fields, file }) => {
    const mark = markOf(fields);
    if (mark === undefined) return [];
    const { cluster, url, data } = mark;
    return { name, current: name === currentOf(files), cluster, url, data, file: file.path };
  });
  if (output) return printAs(output, { items });
  if (items.length === 0) return say('Gunwale has added no context to your kubeconfig.');
  printTable([
    ['CURRENT', 'NAME', 'CLUSTER', 'DEPLOYMENT', 'FILE'],
    ...items.map(({ current, name, cluster, url, data, file }) => [
      current ? '*' : '',
      name,
      cluster,
      data ?? url,
      file,
    ]),
  ]);
}

export function declareContextRemove(parent: Command): void {
  parent
    .command('remove <context...>')
    .description('take such contexts out again, and return to the context that was current before')
    .option('--ignore-not-found', 'succeed if there is no such context')
    .action(remove);
}

/** One wrong name leaves everything as it is. */
async function remove(names: string[], flags: { ignoreNotFound?: true }): Promise<void> {
  const { changeUserFiles, entriesOf, removeEntries } = await load();
  const lines = await changeUserFiles((files) => {
    const own = entriesOf(files).flatMap(({ name, fields }) => (markOf(fields) ? name : []));
    for (const name of names.filter((one) => !own.includes(one))) {
      const other = entriesOf(files, ['context']).find((entry) => entry.name === name);
      if (other) throw new UsageError(`Gunwale did not add the context "${name}" in ${other.file.path}, so it stays.`);
      const hint = didYouMean(name, own) || didYouMean(`gunwale-${name}`, own);
      const where = userKubeconfigs().join(', ') || 'KUBECONFIG';
      if (!flags.ignoreNotFound) throw new UsageError(`There is no context "${name}" in ${where}.${hint}`);
    }
    return removeEntries(files, (name) => names.includes(name), true);
  });
  process.stdout.write(lines.map((line) => `${line}\n`).join(''));
}
