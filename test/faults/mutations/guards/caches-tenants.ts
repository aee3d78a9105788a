/** What else an isolate or the egress service keeps by cluster. */
import type { Guard } from '../guards.ts';

const ISOLATION = 'test/unit/apiserver/tenants/isolation.test.ts';
const TENANTS = 'test/unit/apiserver/tenants/caches.guards.test.ts';

const POOLS = `${TENANTS} > outbound connections are pooled by cluster, egress policy and TLS settings`;
const POOL_KEY = '[policy, name, authority, identity, insecure]';

export const guards: Guard[] = [
  {
    guard: "a cluster's runtime is cached by uid, not by name",
    file: 'src/deployment/deployment.ts',
    find: 'this.#runtimes.get(ref.uid)',
    replace: '((this.byName ??= {})[ref.name] ??= this.#runtimes.get(ref.uid))',
    test: `${ISOLATION} > a new cluster gets nothing of a deleted one of its name`,
  },
  {
    guard: 'a continue token names its cluster',
    file: 'src/apiserver/request/continue.ts',
    find: 'continueTokensHaveUid ? tenant :',
    replace: "continueTokensHaveUid ? 'any' :",
    test: `${ISOLATION} > a continue token works only in its cluster`,
  },
  {
    guard: 'policy writes are queued by cluster',
    file: 'src/apiserver/policy/group-commit.ts',
    find: 'queues.get(tenant) ?? {',
    replace: 'queues.values().next().value ?? {',
    test: `${ISOLATION} > concurrent policy writes commit in their own cluster`,
  },
  {
    guard: "the key of a cluster's settings is derived from its uid",
    file: 'src/apiserver/tenants/root-key.ts',
    find: `settings/\${tenant}`,
    replace: 'settings/any',
    test: `${ISOLATION} > settings decrypt only as those of their cluster`,
  },
  {
    guard: 'open watches are counted by cluster',
    file: 'src/apiserver/flowcontrol/limits/watches.ts',
    find: 'leaseFor(holder ?? tenant,',
    replace: "leaseFor('any',",
    test: 'test/unit/apiserver/flowcontrol/limits.test.ts > counts open watches per tenant',
  },
  {
    guard: 'the certificate for kubelets is cached by CA',
    file: 'src/apiserver/tenants/kubelet-identity.ts',
    find: 'issued.get(ca)',
    replace: 'issued.get((issued.first ??= ca))',
    test: `${TENANTS} > a cluster shows its kubelets a certificate of its own CA, not another cluster's`,
  },
  {
    guard: 'plain connections are pooled by cluster',
    file: 'src/egress/agents.ts',
    find: '[policy]',
    replace: '[policy?.allow]',
    test: POOLS,
  },
  ...[
    ['cluster', 'policy', 'policy?.allow'],
    ['egress policy', 'policy', 'policy?.tenant'],
    ['server name', 'name', 'null'],
    ['CA', 'authority', 'null'],
    ['client certificate', 'identity', 'null'],
    ['whether the peer is verified', 'insecure', 'null'],
  ].map(([what, part, rest]) => ({
    guard: `TLS connections are pooled by ${what}`,
    file: 'src/egress/agents.ts',
    find: POOL_KEY,
    replace: POOL_KEY.replace(part!, rest!),
    test: POOLS,
  })),
  {
    guard: 'the Telemetry object is named after its cluster',
    file: 'src/protocol/services/telemetry.ts',
    find: `\${tenant}/telemetry`,
    replace: 'default/telemetry',
    test: `${TENANTS} > each cluster has its own Telemetry object`,
  },
];
