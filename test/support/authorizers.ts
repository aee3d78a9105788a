import { authorizerChain } from '../../src/apiserver/authz/chain.ts';
import { unreachable } from '../../src/apiserver/outbound/types.ts';

/** Upstream's usual authorizers in the configurations of its own tools: Node and RBAC. */
export const usualChain = authorizerChain(
  {
    authorizers: [
      { type: 'Node', name: 'node' },
      { type: 'RBAC', name: 'rbac' },
    ],
    abacPolicy: '',
  },
  { outbound: unreachable, sleep: async () => undefined },
  () => new Date(),
);
