import { describe, expect, test } from 'vitest';
import { labelOf } from '../../../../src/apiserver/config/ingress-names.ts';
import { addIngress, backendFor, type Rules, servicesOf } from '../../../../src/apiserver/ingress/rules.ts';
import type { KubeObject } from '../../../../src/machinery/api/object.ts';

const to = (name: string) => ({ service: { name, port: { number: 80 } } });

/** A path is `TYPE PATH SERVICE`. */
const rule = (host: string, ...paths: string[]) => ({
  ...(host && { host }),
  http: {
    paths: paths
      .map((each) => each.split(' '))
      .map(([pathType, path, name]) => ({ pathType, path, backend: to(name!) })),
  },
});

/** Returns the Service that a path of an Ingress's name leads to. */
function router(specs: Record<string, object>) {
  const rules: Rules = { sites: new Map(), paths: new Map() };
  const objectOf = (name: string) => ({ metadata: { namespace: 'default', name }, spec: specs[name] }) as KubeObject;
  for (const name of Object.keys(specs)) addIngress(rules, 'default', objectOf(name));
  const route = (name: string, host: string, path: string) =>
    backendFor(rules, rules.sites.get(labelOf('default', objectOf(name), host))!, path)?.service;
  return Object.assign(route, { rules });
}

describe('paths', () => {
  test.each([
    [['Exact /shop a'], { '/shop': 'a', '/shop/': undefined, '/Shop': undefined, '/shop/cart': undefined }],
    [['Exact /shop/ a'], { '/shop/': 'a', '/shop': undefined }],
    [
      ['Prefix /shop a'],
      { '/shop': 'a', '/shop/': 'a', '/shop/cart': 'a', '/shopping': undefined, '/SHOP': undefined },
    ],
    [['Prefix /shop/cart/ a'], { '/shop/cart': 'a', '/shop/cart/1': 'a', '/shop/car': undefined, '/shop': undefined }],
    [['ImplementationSpecific /shop a'], { '/shop/cart': 'a', '/shopping': undefined }],
    [
      ['Prefix / a', 'Prefix /shop/cart c', 'Prefix /shop b'],
      { '/': 'a', '/x': 'a', '/shop/x': 'b', '/shop/cart': 'c' },
    ],
    [['Prefix /shop a', 'Exact /shop b'], { '/shop': 'b', '/shop/': 'a' }],
    [['Exact / a', 'Prefix / b'], { '/': 'a', '/x': 'b' }],
  ])('%j', (paths, expected) => {
    const route = router({ web: { rules: [rule('', ...paths)] } });
    expect(Object.fromEntries(Object.keys(expected).map((path) => [path, route('web', '', path)]))).toStrictEqual(
      expected,
    );
  });
});

test('a default backend alone takes every path', () => {
  expect(router({ web: { defaultBackend: to('a') } })('web', '', '/any/path')).toBe('a');
});

test('a name tries its host, its wildcard, the rules without a host, and then the default backend', () => {
  const rules = [
    rule('www.example.com', 'Prefix /own own'),
    rule('a.b.example.com', 'Prefix /own deep'),
    rule('*.example.com', 'Prefix /own/longer shadowed', 'Prefix /wild wild'),
    rule('', 'Prefix /wild/longer shadowed', 'Prefix /any any'),
  ];
  const route = router({ web: { rules, defaultBackend: to('fallback') } });
  const routesOf = (host: string) =>
    ['/own/longer', '/wild/longer', '/any', '/'].map((path) => route('web', host, path));
  expect(routesOf('www.example.com')).toEqual(['own', 'wild', 'any', 'fallback']);
  expect(routesOf('a.b.example.com')).toEqual(['deep', 'shadowed', 'any', 'fallback']);
  expect(routesOf('*.example.com')).toEqual(['shadowed', 'wild', 'any', 'fallback']);
  expect(routesOf('')).toEqual(['fallback', 'shadowed', 'any', 'fallback']);
});

test('Ingresses share the paths of a host, but each keeps its own in a tie, and its rules without a host', () => {
  const route = router({
    first: { rules: [rule('example.com', 'Prefix / first'), rule('', 'Prefix /x hostless')] },
    second: { rules: [rule('example.com', 'Prefix / second'), rule('other.com', 'Prefix /y other')] },
    api: { rules: [rule('example.com', 'Prefix /api api')] },
  });
  expect(['/', '/api/1'].map((path) => route('first', 'example.com', path))).toEqual(['first', 'api']);
  expect(['/', '/api/1'].map((path) => route('second', 'example.com', path))).toEqual(['second', 'api']);
  expect(route('second', 'other.com', '/x')).toBeUndefined();
  expect(servicesOf(route.rules).sort()).toEqual(['api', 'first', 'hostless', 'other', 'second']);
});
