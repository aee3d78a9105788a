import type { Guard } from '../guards.ts';

const CANARIES = 'test/unit/apiserver/ingress/canaries.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: "a canary's own protection holds",
    file: 'src/apiserver/ingress/canary-choice.ts',
    find: 'route.protection ?? canary.protection',
    replace: 'route.protection',
    test: `${CANARIES} > a canary's protection holds for the requests that it takes from another host`,
  },
  {
    guard: "a canary does not lift its primary's protection",
    file: 'src/apiserver/ingress/decision.ts',
    find: 'new Set([primary, match])',
    replace: '[match]',
    test: `${CANARIES} > a minion without its master stays closed for the requests that the canary takes`,
  },
  {
    guard: "a probe reaches neither its Ingress's canary nor its primary",
    file: 'src/apiserver/ingress/decision.ts',
    find: 'toCanary ?? choosesCanary',
    replace: 'choosesCanary',
    test: `${CANARIES} > a probe goes to its own Ingress's side, whatever the weight`,
  },
  {
    guard: 'a merged canary is not taken for a separate application',
    file: 'src/apiserver/ingress/canary-choice.ts',
    find: 'protection, role, options',
    replace: 'protection, options',
    test: `${CANARIES} > a canary without a host stays closed where a protected Ingress has its path`,
  },
  {
    guard: 'a canary does not join unrelated applications',
    file: 'src/apiserver/ingress/canaries.ts',
    find: '.size > 1',
    replace: '.size < 0',
    test: `${CANARIES} > a canary without a host is not merged if several applications have its path`,
  },
  {
    guard: "a canary's link opens only its own paths without a host",
    file: 'src/apiserver/ingress/rules.ts',
    find: `(owner: string): string => \` \${owner}\``,
    replace: "(_owner: string): string => ' '",
    test: `${CANARIES} > a canary's name opens no other path that its primary has without a host`,
  },
  {
    guard: "a canary's link opens no default backend of another host",
    file: 'src/apiserver/ingress/canaries.ts',
    find: 'defaultHosts.get(ingress)!.has(host)',
    replace: 'true',
    test: `${CANARIES} > a canary's default backend is not merged with that of another host`,
  },
  {
    guard: 'merging canaries has a bounded cost',
    file: 'src/apiserver/ingress/canaries.ts',
    find: 'allocate(PAIR_BYTES * all.length);',
    replace: '',
    test: `${CANARIES} > the pairs of canaries and primaries are metered`,
  },
];
