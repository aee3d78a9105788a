import { describe, expect, test } from 'vitest';
import { labelOf } from '../../../../src/apiserver/config/ingress-names.ts';
import { planIngress } from '../../../../src/apiserver/ingress/plan.ts';
import { appRootOf, destinationOf } from '../../../../src/apiserver/ingress/rewrites.ts';
import {
  addIngress,
  emptyRules,
  entryPathsOf,
  protectionOf,
  routeFor,
} from '../../../../src/apiserver/ingress/rules.ts';
import { parseTarget } from '../../../../src/apiserver/ingress/target.ts';
import type { KubeObject } from '../../../../src/machinery/api/object.ts';
import { nginxAnnotations } from '../../../support/ingress.ts';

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
function router(specs: Record<string, { annotations?: Record<string, string>; [field: string]: unknown }>) {
  const rules = emptyRules();
  const objectOf = (name: string) =>
    ({
      metadata: { namespace: 'default', name, annotations: nginxAnnotations(specs[name]!.annotations ?? {}) },
      spec: specs[name],
    }) as KubeObject;
  for (const name of Object.keys(specs))
    addIngress(rules, 'default', objectOf(name), planIngress(objectOf(name), new Map()));
  const siteOf = (name: string, host: string) => rules.sites.get(labelOf('default', objectOf(name), host))!;
  const route = (name: string, host: string, path: string) =>
    routeFor(rules, siteOf(name, host), path)?.route.backend.service;
  return Object.assign(route, { rules, siteOf, objectOf });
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
});

test('one regular expression makes all paths of its host ignore case and match at their start, the longest first', () => {
  const route = router({
    plain: { rules: [rule('a.com', 'Prefix /foo/bar short'), rule('b.com', 'Prefix /foo/bar literal')] },
    regex: {
      annotations: { 'use-regex': 'true' },
      rules: [rule('a.com', 'Prefix /foo/bar/(.+) long', 'Prefix /(?!x)y+ invalid')],
    },
  });
  const paths = ['/foo/bar/1', '/FOO/bar/', '/foo/barn', '/x/foo/bar', '/y'];
  expect(paths.map((path) => route('plain', 'a.com', path))).toEqual(['long', 'short', 'short', undefined, undefined]);
  expect(paths.map((path) => route('plain', 'b.com', path))).toEqual(['literal', ...Array(4).fill(undefined)]);
});

test.each<[Record<string, string>, string, string, unknown]>([
  [{ 'rewrite-target': '/$2' }, '/api(/|$)(.*)', '/api/orders?a=1', '/orders?a=1'],
  [{ 'rewrite-target': '/$2' }, '/api(/|$)(.*)', '/api', '/'],
  [{ 'rewrite-target': '/$1' }, '/café/(.*)', '/caf%C3%A9/%E9%3F%252e', '/%E9%3F%252e'],
  [{ 'rewrite-target': '/' }, '/', '/kept', '/kept'],
  [{ 'rewrite-target': '/' }, '/app', '/app/lost', '/'],
  [{ 'rewrite-target': '/find?q=$1' }, '/s/(.*)', '/s/a&b?c', '/find?q=a%26b&c'],
  [{ 'rewrite-target': '/find?' }, '/s', '/s?dropped', '/find'],
  [{ 'rewrite-target': 'https://b.example/$1' }, '/(.*)', '/x?y', { status: 302, location: 'https://b.example/x?y' }],
  [{ 'rewrite-target': '/public/$1' }, '/static(.*)', '/static../secret', 'refused'],
  [
    { 'permanent-redirect': 'https://b.example$request_uri' },
    '/',
    '/x?y',
    { status: 301, location: 'https://b.example/x?y' },
  ],
  [{ 'permanent-redirect': '/new', 'permanent-redirect-code': '308' }, '/', '/', { status: 308, location: '/new' }],
  [
    { 'temporal-redirect': '$scheme://$host/$arg_to' },
    '/',
    '/?to=%0D%0Ax',
    { status: 302, location: 'https://h/%0D%0Ax' },
  ],
  [{}, '/', '/a/./b/../c//%2F/..', '/a/c//'],
  [{}, '/', '/a/%2e%2e%2fb', 'refused'],
])('%j on %s turns %s into %j', (annotations, path, requested, expected) => {
  const { rules, siteOf } = router({ web: { annotations, rules: [rule('', `Prefix ${path} a`)] } });
  const destination = () => {
    const target = parseTarget(`https://h${requested}`);
    return destinationOf(routeFor(rules, siteOf('web', ''), target.matched)!, {
      host: 'h',
      target,
      headers: {},
    });
  };
  if (expected === 'refused') expect(destination).toThrow('read in different ways');
  else expect(destination()).toEqual(expected);
});

test.each<[string[], Record<string, string>, string]>([
  [['Prefix /auth/ a'], {}, '/auth/'],
  [['Prefix /long/path a', 'Exact /café a'], {}, '/caf%C3%A9'],
  [['Prefix /api a', 'Prefix / a'], {}, '/'],
  [['Prefix /api(/|$)(.*) a'], { 'rewrite-target': '/$2' }, '/api/'],
  [['Prefix /(v1|v2)/shop/?[^/]* a'], { 'use-regex': 'true' }, '/v1/shop'],
  [['Prefix /app a'], { 'app-root': '/app/start' }, '/'],
])('a link to %j with %j opens %s', (paths, annotations, expected) => {
  const { rules, siteOf, objectOf } = router({ web: { annotations, rules: [rule('', ...paths)] } });
  expect([entryPathsOf(planIngress(objectOf('web'), new Map()))(''), appRootOf(rules, siteOf('web', ''))]).toEqual([
    expected,
    annotations['app-root'],
  ]);
});

test.each(['', 'a.com'])(
  'on the host "%s", a protection covers what nginx or the pod would take for its path',
  (host) => {
    const annotations = { 'auth-type': 'basic' };
    const { rules, siteOf } = router({
      open: { rules: [rule(host, 'Prefix / a', 'Prefix /admin/public a')] },
      locked: { annotations, rules: [rule(host, 'ImplementationSpecific /admin a', 'Prefix /ops a')] },
    });
    const site = siteOf('open', host);
    const isServed = (path: string) => protectionOf(rules, site, path, routeFor(rules, site, path)) === undefined;
    const paths = ['/', '/admin', '/admin.php', '/admin/public/x', '/ops/x', '/ops;x/y', '/ops\\y', '/opsx'];
    expect(paths.filter(isServed)).toEqual(['/', '/admin/public/x', '/opsx']);
  },
);
