import type { Guard } from '../guards.ts';

const BLANKS = 'test/unit/local/tls-proxy/header-blanks.test.ts';
const EGRESS = 'test/unit/apiserver/outbound/egress.test.ts';

export const guards: Guard[] = [
  {
    guard: 'blanks around an identity header are not dropped',
    file: 'src/local/tls-proxy/request-head.ts',
    find: "name === 'authorization' || STANDARD.test(name) ?",
    replace: 'true ?',
    test: `${BLANKS} > over HTTP/2, x-remote-user: " bob" gives 400`,
  },
  {
    guard: 'the egress service needs its key',
    file: 'src/egress/index.ts',
    find: 'if (isOwn(request)) handle(',
    replace: 'if (true) handle(',
    test: `${EGRESS} > a call without the key of this start is refused and goes nowhere`,
  },
];
