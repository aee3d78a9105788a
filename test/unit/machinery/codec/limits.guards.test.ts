/** Each limit on what a small body can decode to, just above it and at it. */
import { describe, expect, test } from 'vitest';
import { jsonPatch } from '../../../../src/machinery/apply/json-patch.ts';
import { parseJson } from '../../../../src/machinery/codec/json/json.ts';
import { decodeProtobuf, encodeProtobuf } from '../../../../src/machinery/codec/protobuf/protobuf.ts';
import { decodeTyped } from '../../../../src/machinery/codec/typed.ts';
import { parseYaml } from '../../../../src/machinery/codec/yaml/yaml.ts';
import { testApp } from '../../../support/app.ts';

const VALUES = 150_000;
const TOO_MANY = `exceeded the limit of ${VALUES} values`;

const list = (count: number, item: string): string => `[${Array(count).fill(item)}]`;
const nested = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth);

describe('JSON', () => {
  test('has a limit on values', () => {
    expect(parseJson(list(VALUES - 1, '1')).value).toHaveLength(VALUES - 1);
    expect(() => parseJson(list(VALUES, '1'))).toThrow(TOO_MANY);
  });

  test('has a limit on nesting', () => {
    expect(parseJson(nested(1500)).value).toHaveLength(1);
    expect(() => parseJson(nested(1501))).toThrow('exceeded max depth');
  });

  test('has a limit on duplicate keys', () => {
    const repeated = (count: number): string => `{"a":1${',"a":1'.repeat(count)}}`;
    expect(parseJson(repeated(10_000)).value).toEqual({ a: 1 });
    expect(() => parseJson(repeated(10_001))).toThrow('limit of 10000 duplicate keys');
  });

  test('has a limit on the paths that it records', () => {
    const below = (count: number): string => `{"${'k'.repeat(100_000)}":${list(count, '1.0')}}`;
    expect(parseJson(below(80))).toHaveProperty('value');
    expect(() => parseJson(below(90))).toThrow('under long paths');
  });

  test('counts the fields that empty structs get', () => {
    const secret = (count: number): unknown =>
      decodeTyped(parseJson(`{"metadata":{"ownerReferences":${list(count, '{}')}}}`), 'v1', 'Secret');
    expect(secret(100)).toHaveProperty('object');
    expect(() => secret(40_000)).toThrow(TOO_MANY);
  });

  test('has a limit on the nesting of a schema', () => {
    const definition = (depth: number): unknown => {
      const schema = `${'{"not":'.repeat(depth)}{}${'}'.repeat(depth)}`;
      const parsed = parseJson(`{"spec":{"versions":[{"schema":{"openAPIV3Schema":${schema}}}]}}`);
      return decodeTyped(parsed, 'apiextensions.k8s.io/v1', 'CustomResourceDefinition');
    };
    expect(definition(490)).toHaveProperty('object');
    expect(() => definition(510)).toThrow('exceeded max depth of 500');
  });
});

describe('YAML', () => {
  test('is not read beyond the limit on values', () => {
    expect(() => parseYaml(`${'- 1\n'.repeat(VALUES + 10)}- [`)).toThrow(TOO_MANY);
  });

  test('counts the values of aliases', () => {
    const aliased = (count: number): string => `[&a ${list(10_000, '1')}${', *a'.repeat(count)}]`;
    expect(parseYaml(aliased(1)).value).toHaveLength(2);
    expect(() => parseYaml(aliased(15))).toThrow(TOO_MANY);
  });

  test('counts the bytes of aliases', () => {
    const aliased = (count: number): string => `[&a ${'a'.repeat(100_000)}${', *a'.repeat(count)}]`;
    expect(parseYaml(aliased(30)).value).toHaveLength(31);
    expect(() => parseYaml(aliased(31))).toThrow('aliases expand the document beyond the limit of 3145728 bytes');
  });

  test('counts merges that yield nothing', () => {
    const levels = [1, 2, 3, 4].map((i) => `a${i}: &a${i} {<<: ${list(10, `*a${i - 1}`)}}`);
    expect(() => parseYaml(['a0: &a0 {}', ...levels].join('\n'))).toThrow('excessive aliasing');
  });

  test('is not read beyond the limit on nesting', () => {
    expect(parseYaml(`${'- '.repeat(1400)}a`).value).toHaveLength(1);
    expect(() => parseYaml(`${'- '.repeat(1600)}[`)).toThrow('exceeded max depth');
  });

  test('counts the nesting of aliases', () => {
    const inside = (depth: number): string => `- &a ${nested(800)}\n${'- '.repeat(depth)}*a`;
    expect(parseYaml(inside(600)).value).toHaveLength(2);
    expect(() => parseYaml(inside(800))).toThrow('exceeded max depth');
  });
});

describe('protobuf', () => {
  test('has a limit on values', () => {
    const secret = (count: number): Uint8Array =>
      encodeProtobuf({ metadata: { finalizers: Array(count).fill('') } }, 'v1', 'Secret');
    expect(decodeProtobuf(secret(100)).object.metadata.finalizers).toHaveLength(100);
    expect(() => decodeProtobuf(secret(VALUES))).toThrow(TOO_MANY);
  });

  test('has a limit on nesting', () => {
    const definition = (depth: number): Uint8Array => {
      const openAPIV3Schema = JSON.parse(`${'{"not":'.repeat(depth)}{}${'}'.repeat(depth)}`);
      const object = { metadata: {}, spec: { versions: [{ schema: { openAPIV3Schema } }] } };
      return encodeProtobuf(object, 'apiextensions.k8s.io/v1', 'CustomResourceDefinition');
    };
    expect(decodeProtobuf(definition(490))).toHaveProperty('object');
    expect(() => decodeProtobuf(definition(510))).toThrow('exceeded max depth of 500');
  });
});

test('a JSON patch cannot nest its result beyond the limit', () => {
  const addAt = (depth: number): unknown =>
    jsonPatch(JSON.parse(nested(depth)), [{ op: 'add', path: '/0'.repeat(depth), value: JSON.parse(nested(800)) }]);
  expect(addAt(600)).toBeDefined();
  expect(() => addAt(800)).toThrow('the patched object exceeded max depth of 1500');
});

test('an object cannot grow beyond the limit on values', async () => {
  const { call } = await testApp();
  const accounts = '/api/v1/namespaces/default/serviceaccounts';
  const half = Array(VALUES / 2).fill({});
  expect((await call('POST', accounts, { metadata: { name: 'a' }, imagePullSecrets: half })).status).toBe(201);
  const type = { 'content-type': 'application/merge-patch+json' };
  const { status, body } = await call('PATCH', `${accounts}/a`, { secrets: half }, type);
  expect([status, body.message]).toEqual([413, expect.stringContaining(TOO_MANY)]);
});
