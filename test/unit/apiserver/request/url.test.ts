import { describe, expect, it } from 'vitest';
import { integerFault, parseDuration } from '../../../../src/apiserver/request/numbers.ts';
import { decodedPath, hasDotSegments, requestUrl, writtenPath } from '../../../../src/apiserver/request/url.ts';
import { testApp } from '../../../support/app.ts';

describe('paths', () => {
  it.each([
    ['https://host/a/../b?x=/../y', '/a/../b'],
    ['https://host//a//b', '//a//b'],
    ['https://host/a/%2e%2e', '/a/%2e%2e'],
    ['https://host', '/'],
    ['https://host?x', '/'],
  ])('of %s is %s', (url, path) => expect(writtenPath(url)).toBe(path));

  it.each([
    ['/a%2Fb/%C3%A4', '/a/b/ä'],
    ['/%FFx', '/\ufffdx'],
    ['/%zz/%2e', '/%zz/.'],
  ])('%s stands for %s', (path, decoded) => expect(decodedPath(path)).toBe(decoded));

  it.each([
    ['/a/../b', true],
    ['/a/.', true],
    ['/a/.b/c..', false],
  ])('%s has dot segments: %s', (path, has) => expect(hasDotSegments(path)).toBe(has));
});

it.each([
  ['?a=1;b=2&c=3', 'c=3'],
  ['?a=%zz&b=%20', 'b=+'],
  ['?a=1&b=2', 'a=1&b=2'],
])('the query %s is read as %s', (query, read) => {
  expect(String(requestUrl(`https://host/x${query}`).searchParams)).toBe(read);
});

it.each([
  ['1h30m', 5_400_000],
  ['-1.5s', -1_500],
  ['2ms500us', 2.5],
  ['0', 0],
  ['', 'time: invalid duration ""'],
  ['x', 'time: invalid duration "x"'],
  ['5', 'time: missing unit in duration "5"'],
  ['1s2d', 'time: unknown unit "d" in duration "1s2d"'],
])('the duration %j is read as %s', (text, read) => expect(parseDuration(text)).toBe(read));

it.each([
  ['9223372036854775807', false, undefined],
  ['-9223372036854775808', false, undefined],
  ['9223372036854775808', false, 'value out of range'],
  ['18446744073709551615', true, undefined],
  ['+1', true, 'invalid syntax'],
  ['', false, 'invalid syntax'],
  ['1.5', false, 'invalid syntax'],
] as const)('the integer %j (unsigned: %s): %s', (text, unsigned, fault) => {
  const name = unsigned ? 'ParseUint' : 'ParseInt';
  expect(integerFault(text, 64, unsigned)).toBe(fault && `strconv.${name}: parsing "${text}": ${fault}`);
});

describe('a request whose path a URL would resolve', () => {
  const cm = '/api/v1/namespaces/default/configmaps';
  it.each([
    ['DELETE', `${cm}/..`, 400],
    ['DELETE', `${cm}/%2e%2e`, 400],
    ['GET', `${cm}/.`, 400],
    ['GET', '/api/v1/namespaces/default/../default', 404],
    ['GET', `//api/v1/namespaces/default`, 404],
    ['GET', '/api/../version', 404],
    ['GET', '/v%65rsion', 200],
  ])('%s %s is %d', async (method, path, code) => {
    const { fetch, call } = await testApp();
    const request = new Request('https://test/', { method });
    Object.defineProperty(request, 'url', { value: `https://test${path}` });
    expect((await fetch(request)).status).toBe(code);
    expect((await call('GET', '/api/v1/namespaces/default')).body.metadata.deletionTimestamp).toBeUndefined();
  });
});

it('a host that no URL can have changes nothing', () => {
  const url = requestUrl('http://a:b/api/v1/pods?limit=1');
  expect([url.pathname, url.searchParams.get('limit')]).toEqual(['/api/v1/pods', '1']);
});
