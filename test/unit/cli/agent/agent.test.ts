import { expect, test } from 'vitest';
import { parseListen } from '../../../../src/cli/agent/address.ts';
import { backoffMs } from '../../../../src/cli/agent/backoff.ts';
import { upstreamPath } from '../../../../src/cli/agent/forward.ts';

test('the delay before a reconnect is random up to a limit that doubles to 15 s', () => {
  expect([0, 1, 2, 3, 4, 5, 2000].map((failures) => backoffMs(failures, () => 1))).toEqual([
    1000, 2000, 4000, 8000, 15_000, 15_000, 15_000,
  ]);
  expect(new Set(Array.from({ length: 100 }, () => backoffMs(0))).size).toBeGreaterThan(50);
});

test.each([
  ['', '/api/v1/pods?watch=1', '/api/v1/pods?watch=1'],
  ['', '//other.example/api', '//other.example/api'],
  ['', '/clusters/b/api', undefined],
  ['', '/api/../clusters/b/api', undefined],
  ['', '/api/%2e%2e/clusters/b/api', undefined],
  ['', 'https://other.example/api', undefined],
  ['/clusters/a', '/api', '/clusters/a/api'],
  ['/clusters/a', '/clusters/a/openapi/v3/api/v1', '/clusters/a/openapi/v3/api/v1'],
  ['/clusters/a', '/clusters/ab/api', '/clusters/a/clusters/ab/api'],
  ['/clusters/a', '/../b/api', undefined],
  ['/clusters/a', '/..\\..\\api', undefined],
])('for a cluster at %j, a pod that asks for %s reaches %s', (prefix, target, path) => {
  expect(upstreamPath(prefix, target)).toBe(path);
});

test('--listen takes an address and a port', () => {
  expect(parseListen('[::1]:0')).toEqual({ address: '::1', port: 0 });
  for (const text of ['', '6443', 'localhost:1', '127.0.0.1', '127.0.0.1:65536', '::1:1'])
    expect(() => parseListen(text)).toThrow('--listen must be an IP address and a port');
});
