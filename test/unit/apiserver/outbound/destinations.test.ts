/** Opens no socket: the resolver and `fetch` are replaced. `test/e2e/egress` has the tests that connect. */
import { afterEach, expect, it, vi } from 'vitest';
import { allowsAddress, allowsName, isDestinationRule } from '../../../../src/apiserver/outbound/destinations.ts';
import { outboundOf } from '../../../../src/apiserver/outbound/index.ts';
import { guardedConnection } from '../../../../src/egress/guard.ts';

const { lookup } = vi.hoisted(() => ({ lookup: vi.fn() }));
vi.mock('node:dns', () => ({ lookup }));
afterEach(() => vi.unstubAllGlobals());

const policy = (...allow: string[]) => ({ tenant: 't', allow });
const at = (host: string, port = 443) => ({ host, port });
const words = (text: string): string[] => text.split(/\s+/);

it('allows public addresses, unless they are in a network of the egress host', () => {
  const hosts = words('9.255.255.255 11.0.0.0 100.128.0.0 172.15.255.255 172.32.0.0 223.255.255.255 2600::1');
  expect(hosts.filter((host) => allowsAddress(policy(), at(host)))).toEqual(hosts);
  expect(allowsAddress(policy(), at('2600::1'), ['2600::7/64'])).toBe(false);
});

it('denies every other address, however it is written', () => {
  const hosts = words(`0.0.0.0 10.0.0.1 100.127.255.255 127.9.9.9 169.254.0.1 172.31.255.255 192.168.0.1 198.19.0.1
    224.0.0.1 255.255.255.255 :: ::1 ::ffff:127.0.0.1 ::ffff:a00:1 ::10.0.0.1 64:ff9b::a00:1 2002:a00:1:: 2001::1
    fd00::1 fe80::1 2600::1%eth0 ff02::1 0177.0.0.1 0x7f.1 2130706433 127.1`);
  expect([...hosts, ''].filter((host) => allowsAddress(policy(), at(host)))).toEqual([]);
});

it.each([
  ['10.1.0.0/16', at('10.1.2.3'), at('10.2.0.0')],
  ['10.1.0.0/16:443', at('10.1.2.3'), at('10.1.2.3', 22)],
  ['0.0.0.0/0', at('10.0.0.1'), at('::1')],
  ['::1', at('0:0:0:0:0:0:0:1'), at('::2')],
  ['[fd00::/8]:443', at('fd12::1'), at('fd12::1', 80)],
  ['Hook.example:443', at('HOOK.example.'), at('hook.example', 80)],
  ['hook.example', at('hook.example'), at('a.hook.example')],
  ['*.corp.example', at('a.b.corp.example'), at('notcorp.example')],
  ['*.corp.example', at('a.corp.example'), at('localhost\0.corp.example')],
])('the rule %s allows %j but not %j', (rule, ...destinations) => {
  expect(destinations.map((to) => allowsName(policy(rule), to) || allowsAddress(policy(rule), to))).toEqual([
    true,
    false,
  ]);
});

it('rejects malformed rules', () => {
  const rules = words('* a.*.b https://a.example a:0 a:65536 a: 10.0.0.1/8 10.0.0.0/33 010.0.0.1 10.1 0x7f000001 a,b');
  expect([...rules, ''].filter(isDestinationRule)).toEqual([]);
});

it('gives a socket only the public addresses of a name, at each connection', () => {
  const [open, closed] = ['11.0.0.1', '10.0.0.1'].map((address) => ({ address, family: 4 }));
  const [connection, done] = [guardedConnection(policy(), at('hook.example')), vi.fn()];
  for (const result of [[null, [closed, open]], [null, [closed]], [new Error('ENOTFOUND')]]) {
    lookup.mockImplementationOnce((_name, _options, resolved) => resolved(...result));
    connection.lookup!('hook.example', { all: true }, done);
  }
  const denied = [
    expect.objectContaining({ message: expect.stringMatching(/^egress to hook.example:443 is denied\D*$/) }),
    [],
  ];
  expect(done.mock.calls).toEqual([[null, [open]], denied, denied]);
});

it.each([
  ['Cloudflare', {}, ['allowed.example', '11.0.0.1', 'hook.example']],
  ['wrangler dev', { GUNWALE_LOCAL_FETCH: '1' }, ['allowed.example', '11.0.0.1']],
])('without an egress service, on %s', async (_, env, expected) => {
  const fetch = vi.fn(async (_url: string) => new Response());
  vi.stubGlobal('fetch', fetch);
  const outbound = outboundOf(env, policy('allowed.example'));
  for (const host of words('allowed.example 11.0.0.1 hook.example 127.0.0.1 0x7f.1 [::1] localhost. a.localhost'))
    await outbound({ method: 'GET', url: `https://${host}` }).catch(({ message }) =>
      expect(message).toContain('spec.egress.allow'),
    );
  expect(fetch.mock.calls.map(([url]) => new URL(url).host)).toEqual(expected);
});
