/** Properties of the edge's parsers and templates. Set PROPERTY_SEED and PROPERTY_RUNS to search further. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { clusterIdIn, labelOf, tenantOfLabel } from '../../../../src/apiserver/config/ingress-names.ts';
import { readAnnotations } from '../../../../src/apiserver/ingress/annotations.ts';
import { applicationCookies, cookieValues } from '../../../../src/apiserver/ingress/cookies.ts';
import { Page } from '../../../../src/apiserver/ingress/page.ts';
import { planIngress } from '../../../../src/apiserver/ingress/plan.ts';
import { podRequestOf } from '../../../../src/apiserver/ingress/pod-request.ts';
import { destinationOf, headersFor, replacementOf } from '../../../../src/apiserver/ingress/rewrites.ts';
import { addIngress, emptyRules, protectionOf, routeFor } from '../../../../src/apiserver/ingress/rules.ts';
import { isHarmlessNginx } from '../../../../src/apiserver/ingress/snippets.ts';
import { MAX_TARGET_LENGTH, parseTarget } from '../../../../src/apiserver/ingress/target.ts';
import type { ClientRequest } from '../../../../src/apiserver/request/client-request.ts';
import type { KubeObject } from '../../../../src/machinery/api/object.ts';
import { labelBelow } from '../../../../src/machinery/meta/ingress.ts';
import { tenantUidOf } from '../../../../src/protocol/groups/placement.ts';
import { metered } from '../../../../src/util/work-meter.ts';
import { nginxAnnotations } from '../../../support/ingress.ts';
import { MemoryEdge, rule, useHeldClock } from '../../../support/memory-edge.ts';
import { damagedText, forAll, valueOrCleanError } from '../../../support/property.ts';

useHeldClock();

const joined = (tokens: readonly string[], maxLength = 8) =>
  fc.array(fc.constantFrom(...tokens), { maxLength }).map((parts) => parts.join(''));
const isClientError = (error: unknown): boolean => error instanceof Page && [400, 414].includes(error.status);
const paths = joined([
  '/',
  '/',
  'a',
  'admin',
  '.',
  '..',
  '%2e',
  '%2F',
  '%5c',
  '\\',
  ';',
  '%',
  '%ff',
  'é',
  '%25',
  ' ',
]).map((rest) => `/${rest}`);

function rulesOf(...all: [annotations: Record<string, string>, path: string][]) {
  const rules = emptyRules();
  for (const [i, [annotations, path]] of all.entries()) {
    const ingress = {
      metadata: { namespace: 'default', name: `i${i}`, annotations: nginxAnnotations(annotations) },
      spec: { rules: [rule('a.example', `${path} ImplementationSpecific`)] },
    } as KubeObject;
    addIngress(rules, 'default', ingress, planIngress(ingress, new Map()));
  }
  return { rules, site: [...rules.sites.values()][0]! };
}

test('the delivered path is the matched one, also to a URL parser', async () => {
  const check = (path: string): void => {
    const target = parseTarget(`https://h${path}`);
    const bytes = (text: string) => unescape(text.replace(/%u/g, '%25u')).replace(/[/\\]+/g, '/');
    expect(bytes(new URL(`https://h${target.path}`).pathname)).toBe(target.matched.replace(/[/\\]+/g, '/'));
    expect(
      target.matched.split(/[/\\;]/).filter((_, i, all) => i > 0 && all[i] === '..' && !target.matched.includes(';')),
    ).toEqual([]);
    expect(parseTarget(`https://h${target.path}`)).toEqual(target);
  };
  await valueOrCleanError(paths, check, isClientError);
});

test('no spelling of a protected path is served', async () => {
  const { rules, site } = rulesOf([{}, '/'], [{ 'auth-type': 'basic' }, '/admin']);
  let closed = 0;
  const check = (path: string): void => {
    const { matched, path: delivered } = parseTarget(`https://h${path}`);
    const read = unescape(delivered)
      .replaceAll('\\', '/')
      .replace(/;[^/]*/g, '')
      .replace(/\/+/g, '/');
    if (!read.startsWith('/admin')) return;
    closed++;
    expect(protectionOf(rules, site, matched, routeFor(rules, site, matched))).toContain('auth-type');
  };
  await valueOrCleanError(paths, check, isClientError);
  expect(closed).toBeGreaterThan(20);
});

test('templates give bounded, printable text without a secret, in bounded steps', async () => {
  const variables = `$1 \${2} $args $uri $request_uri $http_cookie $cookie_CF_Authorization $http_cf_access_jwt_assertion $http_referer $http_x_forwarded_for $http_long $arg_a / ? é $`;
  const templates = fc
    .tuple(joined(variables.split(' '), 4), fc.constantFrom(1, 1, 20))
    .map(([text, count]) => `/${text.repeat(count)}`);
  const cookies = joined([
    ';',
    '; ',
    ', ',
    'a=1;',
    '\u2000',
    'CF_Authorization=SECRET;',
    '__Host-gunwale-link=SECRET;',
    '__HOST-GUNWALE-LINK-return =SECRET;',
  ]);
  const queries = joined(['a=1&', '&', ';', '?', 'gunwale-link=SECRET&', 'gunwale%2dlink=SECRET&'], 4);
  const names = fc.constantFrom('rewrite-target', 'permanent-redirect', 'x-forwarded-prefix', 'proxy-redirect-to');
  const check = ([name, template, path, query, cookie]: string[]): void => {
    const { rules, site } = rulesOf([
      { 'use-regex': 'true', 'proxy-redirect-from': '/', [name!]: template! },
      '/(.?)(.*)',
    ]);
    const url = `https://h${path}?${query}`;
    const secrets = { 'cf-access-jwt-assertion': 'SECRET', 'x-forwarded-for': 'SECRET', referer: url };
    const headers = new Map(Object.entries({ ...secrets, cookie, long: 'a'.repeat(2_000) }));
    const get = (key: string) => headers.get(key) ?? null;
    const given = { url, headers: { get, [Symbol.iterator]: () => headers.entries() } } as unknown as ClientRequest;
    const texts = metered({ steps: 300_000 }, () => {
      const request = podRequestOf(given, new URL(url));
      const match = routeFor(rules, site, request.target.matched)!;
      const destination = destinationOf(match, request);
      expect(JSON.stringify(request)).not.toContain('SECRET');
      const location = typeof destination === 'string' ? destination : destination.location;
      return [location, headersFor(match, request)['x-forwarded-prefix'], replacementOf(match.route, request)?.to];
    });
    for (const text of texts)
      expect(text !== undefined && (text.length > MAX_TARGET_LENGTH || /[^\x21-\x7e]|SECRET/.test(text))).toBe(false);
  };
  await valueOrCleanError(fc.tuple(names, templates, paths, queries, cookies), check, isClientError);
});

test('a lenient server finds a prefixed cookie only if a strict one does', async () => {
  const tokens = [
    '__Host-a',
    '__Host-a=x',
    '%5f_Host-a',
    '=',
    'x',
    ';',
    ' ',
    '\t',
    '\u2000',
    '\xa0',
    '\ufeff',
    '\x0b',
    ',',
  ];
  let found = 0;
  await forAll(joined(tokens), (header) => {
    const lenient = applicationCookies(header)
      .split(/[;,]/)
      .map((pair) => pair.replace(/^[\s=]+/, '').split('='))
      .filter(([name, value]) => value !== undefined && unescape(name!).trim() === '__Host-a');
    found += lenient.length;
    // A name that begins with the prefix is one that the browser has checked.
    const checked = header.split(';').filter((pair) => /^[ \t]*__Host-[^=]*=/.test(pair));
    expect(lenient.length).toBeLessThanOrEqual(checked.length);
    expect(cookieValues(header, '__Host-a').length).toBeLessThanOrEqual(checked.length);
  });
  expect(found).toBeGreaterThan(20);
});

const HARMLESS = [
  'add_header A "b;}";',
  "gzip 'a\\'#';",
  '# deny all; "\n',
  'expires a#b;',
  `set $a \${b}c;`,
  'if ($a) { etag on; }',
  '\n',
];

test('a restriction is found wherever it stands among harmless directives', async () => {
  const restrictions = fc.constantFrom('deny all;', 'return 302 /login;', 'auth_request /a;', "'deny' all;", 'novel;');
  const wrappers = fc.constantFrom(['', ''], ['if ($request_method = OPTIONS) {', '}'], ['location / {', '}']);
  await forAll(
    fc.tuple(joined(HARMLESS, 4), restrictions, joined(HARMLESS, 4), wrappers),
    ([before, restriction, after, [open, close]]) => {
      expect(isHarmlessNginx(open + before + after + close)).toBe(true);
      expect(isHarmlessNginx(open + before + restriction + after + close)).toBe(false);
    },
  );
});

test('a damaged snippet gives no error, and a directive after it is never missed', async () => {
  const verdicts = new Set<boolean>();
  await forAll(damagedText(joined(HARMLESS, 4), ['"', "'", '\\', '{', '}', ';', '#', '$', '\n']), (code) => {
    verdicts.add(isHarmlessNginx(code));
    expect(isHarmlessNginx(`${code}\n ;\ndeny all;`)).toBe(false);
  });
  expect(verdicts.size).toBe(2);
});

test('any annotation and pattern is planned in bounded steps, and a protection is never lost', async () => {
  const names =
    'rewrite-target app-root affinity session-cookie-name upstream-hash-by server-snippet canary __proto__ konghq.com/x';
  const values = damagedText(fc.constantFrom('/$1', 'cookie', 'true', 'a;'), ['$', '${', '\r\n', ';', '\u2000']);
  const patterns = joined(['(', ')', '(?:', '(?!', '[', ']', '.*', 'a', '|', '{9}', '\\', '$', '?', 'é']);
  await forAll(
    fc.tuple(fc.dictionary(fc.constantFrom(...names.split(' ')), values, { maxKeys: 3 }), patterns),
    ([given, pattern]) => {
      const annotations = { ...given, 'use-regex': 'true', 'auth-url': 'https://SECRET.example' };
      const { options, problems } = readAnnotations({ metadata: { annotations: nginxAnnotations(annotations) } });
      expect(JSON.stringify(problems)).not.toContain('SECRET');
      expect(JSON.stringify(options)).not.toMatch(/\\[rn]/);
      metered({ steps: 1_000_000 }, () => {
        const { rules, site } = rulesOf(
          [{ 'gunwale.dev/serve-unprotected': 'true' }, '/'],
          [annotations, `/a${pattern}`],
        );
        const match = routeFor(rules, site, '/aa');
        if (match?.route.ingress === 'i1') expect(protectionOf(rules, site, '/aa', match)).toBeDefined();
      });
    },
  );
});

test('a damaged host leads to a cluster only by its whole id', async () => {
  const uid = tenantUidOf('0f8fad5b-d9cb-469f-a165-70867728950e');
  const label = labelOf(uid, { metadata: { namespace: 'default', name: 'web' } }, '');
  const outcomes = new Set<boolean>();
  await forAll(damagedText(fc.constant(`${label}.apps.example`), ['.', '-', ':', 'A', '0', '\u212a', '\n']), (host) => {
    const found = labelBelow(host, 'apps.example');
    const isOwn = found !== undefined && tenantOfLabel(found) === uid;
    outcomes.add(isOwn);
    if (isOwn)
      expect([clusterIdIn(found), /^[a-z0-9-]+\.apps\.example\.?(?::\d*)?$/i.test(host)]).toEqual([
        clusterIdIn(label),
        true,
      ]);
  });
  expect(outcomes.size).toBe(2);
});

test('a damaged link opens nothing, and no link reaches a pod', async () => {
  const edge = await MemoryEdge.start('private');
  const { url } = await edge.ingress('web');
  const token = await edge.link('web');
  // The last character of the signature has spare bits, and base64 ignores padding.
  const signed = token.slice(0, -1);
  const visit = async (given: string): Promise<void> => {
    const { status } = await edge.visit(url, { headers: { cookie: `__Host-gunwale-link=${given}` } });
    expect(given.replace(/\s/g, '').includes(signed) ? [200, 403] : [403]).toContain(status);
  };
  await fc.assert(fc.property(damagedText(fc.constant(token), ['.', '=', ';', 'A', ' ', '%']), visit), {
    numRuns: 200,
  });
  expect(edge.deliveries.length).toBeGreaterThan(0);
  expect(JSON.stringify(edge.deliveries)).not.toContain(signed);
});
