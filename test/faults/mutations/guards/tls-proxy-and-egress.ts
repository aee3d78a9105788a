import type { Guard } from '../guards.ts';

const FAN_OUT = 'test/unit/local/tls-proxy/fan-out.test.ts';
const BLANKS = 'test/unit/local/tls-proxy/header-blanks.test.ts';
const EGRESS = 'test/unit/apiserver/outbound/egress.test.ts';

export const guards: Guard[] = [
  {
    guard: 'the TLS proxy drops a watch whose client is too slow',
    file: 'src/local/tls-proxy/fan-out.ts',
    find: 'this.#sink.unsent > MAX_UNSENT_BYTES',
    replace: 'false',
    test: `${FAN_OUT} > answers that go on over the common stream > end where a client is too slow, and it alone`,
  },
  {
    guard: 'the TLS proxy drops a watch whose client stopped reading before it joined',
    file: 'src/local/tls-proxy/fan-out.ts',
    find: 'this.#heldBytes > MAX_UNSENT_BYTES',
    replace: 'false',
    test: `${FAN_OUT} > answers that go on over the common stream > fail if their client stopped reading before they joined, and too much is held`,
  },
  {
    guard: 'the TLS proxy drops a watch whose client has left before its head',
    file: 'src/local/tls-proxy/fan-out.ts',
    find: 'if (this.#sink === undefined) this.#headTimer',
    replace: 'if (false) this.#headTimer',
    test: `${FAN_OUT} > answers that go on over the common stream > keep their events for less than 10 s without a head (10000 ms)`,
  },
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
