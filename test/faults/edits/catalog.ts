/** Every edit of the project's files that a test makes, except for the `*.patch` files below test/. */
import { faultyIsolates } from './cluster-isolates.ts';
import type { Edit } from './edit.ts';
import { hang } from './hang.ts';

const KUBE_PROXY = 'docs/examples/node/kube-proxy.yaml';
const AGENT_URL = 'https://240.0.0.1:6443';

export const CATALOG = {
  hang,
  'faulty-isolates': faultyIsolates,
  'resettable-slots': (): Edit[] => [
    {
      file: 'src/keyspace/shared/bounded-get.ts',
      find: /^const slotsTakenUntil\b.*;$/m,
      replace: `$& slotsToReset.push(slotsTakenUntil); import { slotsToReset } from '../../../test/faults/simulation/isolate-state.ts';`,
    },
  ],
  /** Without `apiUrl`, the agent's address stays, and only gains quotes. */
  'kube-proxy': (apiUrl: string = AGENT_URL): Edit[] => [
    { file: KUBE_PROXY, find: AGENT_URL, replace: JSON.stringify(apiUrl) },
    // The size of the conntrack table is global, and containerd would create a missing /lib/modules on the machine.
    { file: KUBE_PROXY, find: /^( +)mode: iptables$/m, replace: '$&\n$1conntrack: {maxPerCore: 0}\n$1oomScoreAdj: 0' },
    { file: KUBE_PROXY, find: 'path: /lib/modules', replace: 'path: /run/modules' },
  ],
  // conda-forge's CoreDNS is too old for the options of the cache.
  coredns: (): Edit[] => [{ file: 'docs/examples/node/coredns.yaml', find: /^ +cache 30 \{[^}]*\}\n/m, replace: '' }],
} satisfies Record<string, (argument?: string) => Edit[]>;
