/** Cases for headers, query parameters and paths. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Sample } from '../corpus.ts';
import { identifier, repeated, shapeOf, type TextFiller, textFillers } from '../fillers.ts';
import { table } from '../places.ts';
import { CLUSTER, type Step } from '../protocol.ts';
import { CORE, PATCH_TYPES, write } from '../routes.ts';
import type { Case } from '../search.ts';

/** Cloudflare's limit for headers, and the local one for URLs. */
const HEADER_LIMIT = 128 << 10;
const URL_LIMIT = 64 << 10;
const MAX_SHAPES = 8;

const configMap = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'a', labels: { a: 'b' } } };
const ITEM = `${CORE}/configmaps/a`;
const CREATE = write('create', 'POST', `${CORE}/configmaps`, configMap);
const REQUESTS: Step[] = [
  CREATE,
  { name: 'list', path: `${CORE}/configmaps` },
  write('apply', 'PATCH', `${ITEM}?fieldManager=a`, configMap, PATCH_TYPES.apply),
  { name: 'delete', method: 'DELETE', path: `${CORE}/configmaps` },
  { name: 'exec', path: `${CORE}/pods/a/exec` },
  { name: 'discovery', path: `${CLUSTER}/apis` },
  { name: 'health', path: `${CLUSTER}/readyz` },
  { name: 'anonymous', path: '/clusters/none/version', headers: { authorization: '' } },
].map((step) => ({ ...step, optional: true }));

/** The first arguments of the calls in the source that match. */
function namesInSource(checkout: string, call: RegExp): string[] {
  const texts = globSync('src/**/*.ts', { cwd: checkout }).map((file) => readFileSync(join(checkout, file), 'utf8'));
  return texts.flatMap((text) => [...text.matchAll(call)].map((match) => match[1]!));
}

function fillersFor(values: readonly string[]): TextFiller[] {
  const samples = [...new Map(values.map((value) => [shapeOf(value), value])).values()].filter((value) => value !== '');
  const chosen = samples.slice(0, MAX_SHAPES).map((value) => (value.length < 2 ? value + value : value));
  if (chosen.length === 0) chosen.push('a1');
  const lists = chosen.slice(0, 3).map((value): TextFiller => {
    const text = (n: number): string => repeated(n, (i) => value.replace(/[a-z]+/, identifier(i)));
    return { name: `distinct ${JSON.stringify(value)}`, text };
  });
  return [...textFillers(chosen, true), ...lists];
}

export function* headerCases(corpus: readonly Sample[], checkout: string): Generator<Case> {
  const seen = corpus.flatMap(({ headers }) =>
    Object.entries(headers).filter(([, value]) => typeof value === 'string'),
  );
  const read = namesInSource(checkout, /[hH]eaders\.(?:get|has)\('([\w-]+)'/g);
  const names = new Set([...seen.map(([name]) => name), ...read].map((name) => name.toLowerCase()));
  const withHeaders = (headers: Record<string, string>): Step[] => {
    const impersonated = Object.keys(headers)[0]!.startsWith('impersonate') && { 'impersonate-user': 'a' };
    return REQUESTS.map((step) => ({ ...step, headers: { ...step.headers, ...impersonated, ...headers } }));
  };
  for (const name of [...names].sort()) {
    const values = seen.filter(([other]) => other.toLowerCase() === name).map(([, value]) => value);
    for (const { name: filler, text, most } of fillersFor(values)) {
      if (/[^\t -\xff]/.test(text(1))) continue;
      yield {
        id: `header ${name} | ${filler} | all`,
        limit: HEADER_LIMIT,
        most,
        smallest: HEADER_LIMIT / 100,
        steps: (n) => withHeaders({ [name]: text(n) }),
      };
    }
  }
  for (const prefix of ['a-', 'impersonate-extra-', 'x-remote-extra-'])
    yield {
      id: `header ${prefix} | distinct names | all`,
      limit: HEADER_LIMIT,
      steps: (n) => withHeaders(Object.fromEntries(Array.from({ length: n }, (_, i) => [prefix + identifier(i), 'a']))),
    };
}

export function* queryCases(corpus: readonly Sample[], checkout: string): Generator<Case> {
  const declared = table<{ lists: string[][] }>('operations').lists.flat();
  const read = namesInSource(checkout, /(?:query|searchParams)\.(?:get|getAll|has)\('(\w+)'/g);
  const withQuery = (query: string): Step[] =>
    REQUESTS.map((step) => ({
      ...step,
      path: `${step.path!.split('?')[0]}?${query}&${step.path!.split('?')[1] ?? ''}`,
    }));
  // Escapes only what would end the value, so that as much as possible fits.
  const escaped = (text: string): string =>
    text.replace(/[^!-~]|[%&#+]/gu, (c) => (c === ' ' ? '+' : encodeURIComponent(c)));
  for (const name of [...new Set([...declared, ...read])]
    .filter((one) => !one.includes('/') && one !== 'watch')
    .sort()) {
    const values = corpus.flatMap(({ query }) => query.getAll(name));
    for (const { name: filler, text, most } of fillersFor(values))
      yield {
        id: `query ${name} | ${filler} | all`,
        limit: URL_LIMIT,
        most,
        smallest: URL_LIMIT / 100,
        steps: (n) => withQuery(`${name}=${escaped(text(n))}`),
      };
    const pair = `${name}=${escaped(values[0] ?? 'a')}&`;
    yield { id: `query ${name} | repeated | all`, limit: URL_LIMIT, steps: (n) => withQuery(pair.repeat(n)) };
  }
  for (const prefix of [
    '/',
    '/clusters/',
    `${CLUSTER}/`,
    `${CLUSTER}/apis/`,
    `${CLUSTER}/openapi/v3/`,
    `${CLUSTER}/readyz/`,
    `${CORE}/pods/`,
    `${CORE}/services/a/proxy/`,
  ])
    for (const { name, text, most } of textFillers(['a/b.c%2F..'], true))
      yield {
        id: `path ${prefix} | ${name} | get`,
        limit: URL_LIMIT,
        most,
        steps: (n) => [{ name: 'get', path: prefix + text(n) }],
      };
}
