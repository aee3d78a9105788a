/** Applying real manifests with kubectl, against cloning the result. */
import { globSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Client } from '../../../src/cli/shared/client.ts';
import { launch, outputOf } from '../../e2e/cli/run.ts';
import { fetchManifests } from '../../upstream/manifests/cache.ts';
import { type Figure, timed } from './figures.ts';
import type { Fleet } from './fleet.ts';

/** Without a folder, the files of the manifests suite. */
export async function manifestsIn(folder: string | undefined): Promise<string[]> {
  const files =
    folder === undefined
      ? await fetchManifests()
      : globSync('*.yaml', { cwd: folder }).map((name) => resolve(folder, name));
  if (files.length === 0) throw new Error(`${folder} has no YAML file`);
  // Gatekeeper's webhook, which nothing serves here, would reject the namespaces of later files.
  return files.sort().sort((a, b) => Number(a.endsWith('gatekeeper.yaml')) - Number(b.endsWith('gatekeeper.yaml')));
}

/** One list per run of kubectl. The guestbook needs another namespace, because two manifests have a Deployment `frontend`. */
function fileArguments(manifests: string[]): string[][] {
  const flags = manifests.map((file) => `--filename=${file}`);
  const { apart, rest } = Object.groupBy(flags, (flag) => (flag.endsWith('guestbook.yaml') ? 'apart' : 'rest'));
  return [apart && [...apart, '--namespace=kube-public'], rest].filter((args) => args !== undefined);
}

export async function* cloneSpeed(fleet: Fleet, manifests: string[]): AsyncGenerator<Figure> {
  const kubectl = async (client: Client, ...args: string[]): Promise<string> => {
    let output = '';
    for (const files of fileArguments(manifests)) {
      const command = [process.env.KUBECTL ?? 'kubectl', ...args, ...files];
      output += await outputOf(launch(command, fleet.data, { KUBECONFIG: fleet.kubeconfigOf(client) }));
    }
    return output;
  };
  const source = await fleet.create('source');
  const applied = await timed(() => kubectl(source, 'apply', '--server-side', '--force-conflicts', '--output=name'));
  const cloned = await timed(() => fleet.create('copy', { from: 'source' }));
  if ((await kubectl(cloned.result, 'get', '--output=name')) !== applied.result)
    throw new Error('the clone has other objects than its source');
  const ratio = applied.ms / cloned.ms;
  yield { name: `kubectl apply of ${applied.result.trim().split('\n').length} objects (ms)`, value: applied.ms };
  yield { name: 'clone until the first write (ms)', value: cloned.ms };
  yield { name: 'apply over clone', value: ratio, target: 'at least 5', met: ratio >= 5 };
}
