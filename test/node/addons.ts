/** kube-proxy and CoreDNS, from the manifests that users get. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { editedText } from '../faults/edits/index.ts';
import { CHECKOUT } from '../runner/execute.ts';
import type { Kubectl } from './join.ts';

export const manifest = (name: 'kube-proxy' | 'coredns'): string =>
  readFileSync(join(CHECKOUT, `docs/examples/node/${name}.yaml`), 'utf8');

/** `apiUrl` replaces the agent's address. */
export async function installAddons(kubectl: Kubectl, apiUrl?: string): Promise<void> {
  const [proxy, dns] = [editedText('kube-proxy', apiUrl), editedText('coredns')];
  await kubectl(['create', '-f', '-'], `${proxy}---\n${dns}`);
  for (const workload of ['daemonset/kube-proxy', 'deployment/coredns'])
    await kubectl(['rollout', 'status', '--namespace=kube-system', workload, '--timeout=4m']);
}
