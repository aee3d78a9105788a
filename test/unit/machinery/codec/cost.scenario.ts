import { describe, expect, test } from 'vitest';
import type { JsonValue } from '../../../../src/machinery/api/object.ts';
import { decodeObject } from '../../../../src/machinery/codec/body.ts';
import { parseJson, parseRawJson, parseTree, stringifyJson } from '../../../../src/machinery/codec/json/json.ts';
import { decodeProtobuf, encodeProtobuf } from '../../../../src/machinery/codec/protobuf/protobuf.ts';
import { decodeTyped } from '../../../../src/machinery/codec/typed.ts';
import { parseYaml, stringifyYaml } from '../../../../src/machinery/codec/yaml/yaml.ts';
import { isolateMemory } from '../../../../src/util/memory-budget.ts';
import { testApp } from '../../../support/app.ts';

const VALUES = 150_000;
const TOO_MANY = 'exceeded the limit of 150000 values';
const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i));
const list = (count: number, item: string): string => `[${times(count, () => item)}]`;
const YAML = { 'content-type': 'application/yaml' };
const REVIEWS = '/apis/authorization.k8s.io/v1/selfsubjectaccessreviews';
const aliased = (count: number): string =>
  `spec: {user: a, resourceAttributes: {verb: get}, x: [&a ${'a'.repeat(100_000)}${', *a'.repeat(count)}]}`;

describe('YAML', () => {
  test('merges of empty maps count as aliasing', () => {
    const levels = times(5, (i) => `a${i + 1}: &a${i + 1} {<<: ${list(10, `*a${i}`)}}`);
    expect(() => parseYaml(['a0: &a0 {}', ...levels].join('\n'))).toThrow('excessive aliasing');
  });

  test.each([
    ['values', `[&a ${'a'.repeat(100_000)}${', *a'.repeat(40)}]`],
    ['keys', `[&a ${'a'.repeat(100_000)}${', {*a : 1}'.repeat(40)}]`],
    ['merged keys', `[&a {? ${'a'.repeat(100_000)} : 1}${', {<<: *a}'.repeat(40)}]`],
    ['characters of three bytes', `[&a ${'€'.repeat(100_000)}${', *a'.repeat(11)}]`],
  ])('aliased %s count in bytes', (_, text) => {
    expect(() => parseYaml(text)).toThrow('aliases expand the document beyond the limit of 3145728 bytes');
  });

  test('aliased values count', () => {
    expect(() => parseYaml(`[&a ${list(10_000, '1')}${', *a'.repeat(15)}]`)).toThrow(TOO_MANY);
  });

  test('an alias is a copy, and means the anchor before it', () => {
    const value = parseYaml('[&a 1, &b [*a], &a 2, *b, *a]').value as JsonValue[];
    expect(value).toEqual([1, [1], 2, [1], 2]);
    expect(value[3]).not.toBe(value[1]);
  });

  test('a review with 300 aliases of 100 KB gets 400', async () => {
    const { status, body } = await (await testApp()).call('POST', REVIEWS, aliased(300), YAML);
    expect([status, body.message]).toEqual([400, expect.stringContaining('limit of 3145728 bytes')]);
  });
});

describe('the limit on values', () => {
  test.each<[string, (count: number) => unknown]>([
    ['JSON', (count) => parseJson(list(count - 1, '{}'))],
    ['JSON with fractions', (count) => parseJson(list(count - 1, '0.5'))],
    ['YAML', (count) => parseYaml('- 1\n'.repeat(count - 1))],
    ['JSON as YAML', (count) => parseYaml(`{"a":${list(count - 2, '1')}}`)],
  ])('in %s', (_, parse) => {
    expect(parse(VALUES)).toHaveProperty('value');
    expect(() => parse(VALUES + 1)).toThrow(TOO_MANY);
  });

  test('in protobuf', () => {
    const bytes = (count: number) =>
      encodeProtobuf({ metadata: { finalizers: times(count, () => '') } }, 'v1', 'Secret');
    expect(decodeProtobuf(bytes(VALUES - 10)).object.metadata.finalizers).toHaveLength(VALUES - 10);
    expect(() => decodeProtobuf(bytes(VALUES))).toThrow(TOO_MANY);
  });

  test('counts the fields that empty structs get', () => {
    const parsed = parseJson(`{"metadata":{"ownerReferences":${list(40_000, '{}')}}}`);
    expect(() => decodeTyped(parsed, 'v1', 'Secret')).toThrow(TOO_MANY);
  });

  test('does not hold for stored objects', () => {
    expect(parseTree(list(VALUES + 1, '9007199254740993'))).toHaveLength(VALUES + 1);
  });

  test('holds for an object that grows by patches', async () => {
    const app = await testApp();
    const path = '/api/v1/namespaces/default/serviceaccounts';
    // Twice as many still fit the limit on size.
    await app.call('POST', path, { metadata: { name: 'a' }, imagePullSecrets: times(76_000, () => ({})) });
    const copy = [{ op: 'copy', from: '/imagePullSecrets', path: '/secrets' }];
    const { status, body } = await app.call('PATCH', `${path}/a`, copy, {
      'content-type': 'application/json-patch+json',
    });
    expect([status, body.message]).toEqual([413, expect.stringContaining(TOO_MANY)]);
  });
});

describe('JSON', () => {
  const SECRET = { group: '', version: 'v1', kind: 'Secret', custom: false };
  const secret = (text: string, warnings: string[] = []) =>
    decodeObject(new TextEncoder().encode(text), 'application/json', SECRET, 'Warn', warnings);

  test('duplicate keys have a limit, and 100 are reported', () => {
    const repeated = (count: number) => `{${times(count, (i) => `"k${i}":1,"k${i}":1`)}}`;
    expect(parseJson(repeated(1_000)).duplicates).toHaveLength(100);
    expect(() => parseJson(repeated(10_001))).toThrow('limit of 10000 duplicate keys');
  });

  test('repeated structs merge, also within one that is not repeated', () => {
    const metadata = `"metadata":{${times(3, (i) => `"labels":{"k${i}":""}`)}}`;
    expect(secret(`{"type":"a","type":"b",${metadata}}`).metadata.labels).toEqual({ k0: '', k1: '', k2: '' });
  });

  test('a finding shows only the start of a long path', () => {
    const warnings: string[] = [];
    secret(`{"${'k'.repeat(100_000)}":1}`, warnings);
    expect(warnings).toEqual([`unknown field "${'k'.repeat(1024)}..."`]);
  });

  test('bytes may be a long list of numbers', () => {
    expect(secret(`{"data":{"a":${list(149_000, '0')}}}`).data).toEqual({ a: btoa('\0'.repeat(149_000)) });
  });

  test('numbers keep their spelling under keys that share a prefix', () => {
    const text = '{"a":[1.0,1,[1e0]],"a.b":{"c":1.00},"ab":1,"":{"d":2.0},"b":{"":3.0}}';
    expect(stringifyJson(parseRawJson(text))).toBe(text);
  });
});

describe('indentation', () => {
  const deep = (inner: JsonValue, depth: number): JsonValue =>
    times(depth, () => 0).reduce((a: JsonValue) => ({ a }), inner);

  test.each<[string, JsonValue]>([
    ['items', times(2_000, () => 1)],
    ['lines', 'a\n'.repeat(2_000)],
    ['words', 'a '.repeat(2_000)],
    ['odd scalars', [times(2_000, () => 'yes'), '\u2028\x85😀"', 1e21, { ['k'.repeat(2_000)]: null, '<<': {} }]],
  ])('does not multiply deep %s', (_, inner) => {
    const document = { items: [deep(inner, 400), 'b'] };
    const compact = stringifyJson(document).length;
    const [yaml, pretty] = [stringifyYaml(document), stringifyJson(document, true)];
    expect(yaml.length).toBeLessThan(2 * compact);
    expect(pretty.length).toBeLessThan(2 * compact);
    expect(parseYaml(yaml).value).toEqual(document);
    expect(JSON.parse(pretty)).toEqual(document);
    // The pages of a list are cut out at these.
    expect(yaml).toMatch(/^items:\n- /);
    expect(pretty.startsWith('{\n  "items": [') && pretty.endsWith('\n  ]\n}')).toBe(true);
  });

  test('is whole at the depth of a large schema', () => {
    const document = deep(
      times(500, () => 'string'),
      40,
    );
    expect(stringifyJson(document, true)).toBe(JSON.stringify(document, undefined, 2));
    expect(stringifyYaml(document).split('\n')).toHaveLength(541);
  });
});

test('a small body that expands needs the memory for its result', async () => {
  const app = await testApp();
  const body = (count: number) =>
    `metadata: {name: a}\nsecrets: [{name: &a ${'a'.repeat(2_000)}}${', {name: *a}'.repeat(count)}]`;
  const create = (count: number) =>
    app.call('POST', '/api/v1/namespaces/default/serviceaccounts?dryRun=All', body(count), YAML);
  const others = isolateMemory.charge(isolateMemory.limit * 0.8, 'request');
  const statuses = [(await create(1)).status, (await create(150)).status];
  others.release();
  expect([...statuses, (await create(150)).status]).toEqual([201, 429, 201]);
  expect(isolateMemory.usage.reserved).toBe(0);
});
