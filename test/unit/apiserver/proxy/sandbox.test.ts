import { expect, test } from 'vitest';
import { answeredHeaders } from '../../../../src/apiserver/proxy/headers.ts';
import { sandboxedUpgradeLines } from '../../../../src/apiserver/request/sandbox.ts';
import { ANONYMOUS } from '../../../../src/machinery/api/identity.ts';

const BACKEND = {
  'content-security-policy': "img-src 'none'",
  'service-worker-allowed': '/',
  'set-cookie': 'a=b; Path=/',
  etag: '"1"',
};

function headersFor(name: string, forwardedFor?: string): Record<string, string> {
  const request = new Request('https://test/', { headers: forwardedFor ? { 'x-forwarded-for': forwardedFor } : {} });
  return Object.fromEntries(answeredHeaders(new Headers(BACKEND), request, { name, groups: [], extra: {} }));
}

test.each([
  [ANONYMOUS, undefined],
  [ANONYMOUS, '127.0.0.1'],
  ['ann', undefined],
  ['ann', '203.0.113.7, 127.0.0.1'],
  ['ann', '127.0.0.10'],
])("a backend's response to %s, forwarded for %s, is sandboxed and keeps its own policy", (user, forwardedFor) => {
  expect(headersFor(user, forwardedFor)).toEqual({
    'content-security-policy': expect.stringMatching(/^sandbox (?!.*same-origin)[a-z -]+, img-src 'none'$/),
    etag: '"1"',
  });
});

test.each(['127.0.0.1', '::1', '127.0.0.1, 203.0.113.7'])(
  'through kubectl proxy (%s) it is unchanged',
  (forwardedFor) => {
    expect(headersFor('ann', forwardedFor)).toEqual(BACKEND);
  },
);

test("a backend's 101 sets no cookie", () => {
  const lines = btoa('Upgrade: SPDY/3.1\r\nSet-Cookie: a=b\r\nX-Stream-Protocol-Version: v4\r\n');
  expect(atob(sandboxedUpgradeLines(lines))).toBe('Upgrade: SPDY/3.1\r\nX-Stream-Protocol-Version: v4\r\n');
});
