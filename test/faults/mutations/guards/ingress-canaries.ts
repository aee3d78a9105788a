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
    file: 'src/apiserver/ingress/index.ts',
    find: 'new Set([primary, match])',
    replace: '[match]',
    test: `${CANARIES} > a protection of the primary's Service holds for the requests that the canary takes`,
  },
  {
    guard: "a probe reaches neither its Ingress's canary nor its primary",
    file: 'src/apiserver/ingress/index.ts',
    find: 'toCanary ?? choosesCanary',
    replace: 'choosesCanary',
    test: `${CANARIES} > a probe goes to its own Ingress's side, whatever the weight`,
  },
  {
    guard: 'merging canaries has a bounded cost',
    file: 'src/apiserver/ingress/canaries.ts',
    find: '      allocate(PAIR_BYTES);\n      if (!primaries',
    replace: '      if (!primaries',
    test: `${CANARIES} > the pairs of canaries and primaries are metered`,
  },
];
