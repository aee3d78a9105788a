/** Other projects' install manifests on simulated nodes. */
import { expect, test } from 'vitest';
import { temporaryFolder } from '../../support/temporary.ts';
import { manifestPath } from '../../upstream/manifests/cache.ts';
import { MANIFEST_NAMES } from '../../upstream/manifests/sources.ts';
import { gunwale } from './run.ts';

const SCRIPT = 'kubectl label nodes --all ingress-ready=true && kubectl apply --server-side -f "$0"';
/** A Job or an init container writes the Secrets. Argo CD also has NetworkPolicies. */
const MISSING: Record<string, string[]> = {
  'ingress-nginx-kind.yaml': ['secret "ingress-nginx-admission" not found'],
  'argo-cd-install.yaml': [
    'secret "argocd-redis" not found',
    'nothing enforces it, because simulated nodes carry no traffic. Test it with --nodes',
  ],
};

test.each(MANIFEST_NAMES)('%s rolls out, and warns only of what is missing', async (name) => {
  const args = [
    'run',
    '--simulated-nodes=3',
    '--skip-simulated-webhooks',
    '--',
    'sh',
    '-c',
    SCRIPT,
    manifestPath(name),
  ];
  const { code, stderr } = await gunwale(args, temporaryFolder()).ended;
  expect(code, stderr).toBe(0);
  expect(stderr).not.toMatch(/Not ready|could not be checked/);
  expect([...new Set(stderr.match(/^ {2}.*/gm)?.map((line) => line.split(': ').at(-1)))]).toEqual(MISSING[name] ?? []);
});
