import type { Guard } from '../guards.ts';

const AGENTS = 'test/unit/management/nodes/agents.guards.test.ts';
const HELD_BACK = `${AGENTS} > a node that holds its body back gets no certificates after its revocation or expiry`;
const EXPIRY = 'test/unit/apiserver/policy/expiry.guards.test.ts';
const ANNOTATIONS =
  "test/unit/apiserver/ingress/protections.guards.test.ts > other controllers' annotations are protections unless they are known to be harmless";

export const guards: Guard[] = [
  {
    guard: 'a route outside the resource API confirms access after the body has arrived',
    file: 'src/apiserver/routes/non-resource.ts',
    find: 'await awaitBody(ctx, policy)',
    replace: 'await undefined',
    test: HELD_BACK,
  },
  {
    guard: 'a credential must outlast the body of its request',
    file: 'src/apiserver/routes/non-resource.ts',
    find: 'remainingMs(endsWith, now()) <= 0',
    replace: 'false',
    test: HELD_BACK,
  },
  {
    guard: 'a route outside the resource API releases its memory',
    file: 'src/apiserver/routes/stage.ts',
    find: 'return await serveNonResource(',
    replace: 'return serveNonResource(',
    test: `${AGENTS} > an agent's request returns the memory of its body`,
  },
  {
    guard: 'a rewrite to a URL that cannot be honored is a protection',
    file: 'src/apiserver/ingress/annotations.ts',
    find: 'target === undefined && ',
    replace: 'false && ',
    test: ANNOTATIONS,
  },
  {
    guard: "another controller's redirect of some paths is a protection",
    file: 'src/apiserver/ingress/protections.ts',
    find: 'entry-point|permanent|',
    replace: 'entry-point|permanent|regex|',
    test: ANNOTATIONS,
  },
  {
    guard: 'a step back of the clock forgives no requests',
    file: 'src/apiserver/flowcontrol/limits/throttle.ts',
    find: 'this.#nextAt -= this.#now - now',
    replace: 'this.#nextAt = Number.NEGATIVE_INFINITY',
    test: 'test/unit/apiserver/flowcontrol/limits.test.ts > request rate > neither adds nor forgives debt if the clock steps back 3000 ms',
  },
  {
    guard: "a cluster's subresource checks its credential's expiry after the body has arrived",
    file: 'src/apiserver/policy/guard.ts',
    find: 'this.#hasExpired ?',
    replace: 'false ?',
    test: `${EXPIRY} > a cluster's subresource issues no credential after that of its request has expired`,
  },
  {
    guard: "a write checks its credential's expiry after the body has arrived",
    file: 'src/apiserver/policy/guard.ts',
    find: 'if (this.#hasExpired)',
    replace: 'if (false)',
    test: `${EXPIRY} > no write begins after the credential of its request has expired`,
  },
];
