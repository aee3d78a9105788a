import { expect, test } from 'vitest';
import { parseConfig } from '../../../../src/apiserver/config/index.ts';
import { encodeInPieces } from '../../../../src/apiserver/discovery/openapi/json-pieces.ts';
import { compile } from '../../../../src/apiserver/policy/bundle.ts';
import { SchemaPool } from '../../../../src/apiserver/policy/schema-pool.ts';
import { restrict } from '../../../../src/apiserver/tenants/limits.ts';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { PLAIN_META } from '../../../../src/protocol/storage/keyspace.ts';
import { testApp } from '../../../support/app.ts';

const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const struct = (fields: JsonObject[]): JsonObject => ({
  type: 'object',
  properties: Object.fromEntries(fields.map((field, i) => [`k${i}`, field])),
});
const template = (): JsonObject =>
  struct(times(50, (i) => ({ type: 'string', description: `${i} ${'text '.repeat(40)}` })));

const definition = (schema: JsonObject, versions = 1): JsonObject => ({
  kind: 'CustomResourceDefinition',
  metadata: { name: 'gizmos.a.test' },
  spec: {
    group: 'a.test',
    scope: 'Cluster',
    names: { plural: 'gizmos', kind: 'Gizmo' },
    versions: times(versions, (i) => ({
      name: `v${i + 1}`,
      served: true,
      storage: i === 0,
      schema: { openAPIV3Schema: schema },
    })),
  },
});

/** The counted size of an object, as a multiple of its JSON. */
async function expansion(object: JsonObject): Promise<number> {
  const value = new TextEncoder().encode(JSON.stringify(object));
  const { bytes } = await compile({ key: '/registry/a', value, meta: PLAIN_META, createRevision: 1, modRevision: 1 });
  return bytes / value.length;
}

test('equal parts of schemas are kept once, and different ones stay apart', () => {
  const odd: JsonObject = JSON.parse('{"enum": [1, "1", [], {}, [1], {"0": 1}, {"__proto__": 1}, null, "null"]}');
  const schema = struct([template(), template(), odd]);
  const text = JSON.stringify(schema);
  const shared = new SchemaPool().share(schema) as { properties: JsonObject };
  expect(JSON.stringify(shared)).toBe(text);
  expect(shared.properties.k0).toBe(shared.properties.k1);
});

test('a definition that repeats itself, as generated ones do, counts about its JSON', async () => {
  expect(await expansion(definition(struct(times(10, template)), 2))).toBeCloseTo(1, 1);
});

test.each<[string, JsonObject]>([
  ['tiny nodes', definition(struct(times(1000, (maxLength) => ({ type: 'string', maxLength }))))],
  ['versions', definition({ type: 'object' }, 100)],
  ['subjects', { kind: 'FlowSchema', spec: { rules: [{ subjects: times(100, () => ({ kind: 'User' })) }] } }],
])('many %s count more than their JSON', async (_name, object) => {
  expect(await expansion(object)).toBeGreaterThan(4);
});

test('a stored pattern that is too large to compile counts only as text', async () => {
  expect(await expansion(definition({ type: 'string', pattern: 'a{1000}'.repeat(400) }))).toBeLessThan(4);
});

test('patterns count towards the policy size with their repetitions expanded', async () => {
  const tenant = { uid: crypto.randomUUID(), name: 't', replicas: [1] };
  const settings = parseConfig(JSON.stringify({ tenant, staticTokens: 'admin,admin,,system:masters' }));
  const config = restrict(settings, { limits: { policySize: '1Mi' } });
  const { call } = await testApp([], undefined, {}, { config, loopback: undefined });
  const define = async (repeats: number): Promise<number> => {
    const body = definition(struct([{ type: 'string', pattern: 'a{1000}'.repeat(repeats) }]));
    const path = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
    return (await call('POST', path, body, { authorization: 'Bearer admin' })).status;
  };
  expect([await define(20), await define(2)]).toEqual([403, 201]);
});

test('OpenAPI documents are encoded in pieces as they are whole', () => {
  const document = { a: { b: undefined, 'c"': struct(times(10, template)), d: {} }, e: ['é😀'], f: null };
  expect(Buffer.concat([...encodeInPieces(document, 3)]).toString()).toBe(JSON.stringify(document));
});
