/** kube-proxy and CoreDNS, from the manifests that users get. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CHECKOUT } from '../runner/execute.ts';
import type { Kubectl } from './join.ts';

export const manifest = (name: 'kube-proxy' | 'coredns'): string =>
  readFileSync(join(CHECKOUT, `docs/examples/node/${name}.yaml`), 'utf8');

/** Throws if the pattern is gone from the manifest, since some edits protect the machine. */
function edited(text: string, ...edits: [pattern: RegExp, replacement: string][]): string {
  return edits.reduce((current, [pattern, replacement]) => {
    if (!pattern.test(current)) throw new Error(`The manifest no longer matches ${pattern}.`);
    return current.replace(pattern, replacement);
  }, text);
}

/** `apiUrl` replaces the agent's address. */
export async function installAddons(kubectl: Kubectl, apiUrl = '$&'): Promise<void> {
  const proxy = edited(
    manifest('kube-proxy'),
    [/https:\/\/240\.0\.0\.1:6443/, apiUrl],
    // The size of the conntrack table is global, and containerd would create a missing /lib/modules on the machine.
    [/^( +)mode: iptables$/m, '$&\n$1conntrack: {maxPerCore: 0}\n$1oomScoreAdj: 0'],
    [/path: \/lib\/modules/, 'path: /run/modules'],
  );
  // conda-forge's CoreDNS is too old for the options of the cache.
  const dns = edited(manifest('coredns'), [/^ +cache 30 \{[^}]*\}\n/m, '']);
  await kubectl(['create', '-f', '-'], `${proxy}---\n${dns}`);
  for (const workload of ['daemonset/kube-proxy', 'deployment/coredns'])
    await kubectl(['rollout', 'status', '--namespace=kube-system', workload, '--timeout=4m']);
}
