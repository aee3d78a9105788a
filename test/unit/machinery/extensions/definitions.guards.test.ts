/** What a CustomResourceDefinition cannot make the server do. */
import { beforeEach, describe, expect, test } from 'vitest';
import { customResources } from '../../../../src/apiserver/policy/custom-resources.ts';
import type { JsonObject, JsonValue } from '../../../../src/machinery/api/object.ts';
import { checkObject } from '../../../../src/management/snapshots/checks.ts';
import { type Answer, type TestApp, testApp } from '../../../support/app.ts';

const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const GIZMOS = '/apis/a.test/v1/gizmos';

const struct = (properties: JsonObject): JsonObject => ({ type: 'object', properties });
const list = (items: JsonObject): JsonObject => ({ type: 'array', items });
const versionsOf = (spec: JsonObject): JsonObject[] => [
  { name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: struct({ spec }) } },
];

const definitionOf = (spec: JsonObject, group = 'a.test', plural = 'gizmos'): JsonObject => ({
  metadata: { name: `${plural}.${group}`, annotations: { 'api-approved.kubernetes.io': 'unapproved' } },
  spec: { group, scope: 'Cluster', names: { plural, kind: 'Gizmo' }, versions: versionsOf(spec) },
});

let call: TestApp['call'];
beforeEach(async () => {
  ({ call } = await testApp([]));
});

const define = (...args: Parameters<typeof definitionOf>): Promise<Answer> =>
  call('POST', DEFINITIONS, definitionOf(...args));
const create = (name: string, spec: JsonValue): Promise<Answer> =>
  call('POST', GIZMOS, { apiVersion: 'a.test/v1', kind: 'Gizmo', metadata: { name }, spec });
const refusal = (status: number, cause: string): object => ({
  status,
  body: { message: expect.stringContaining(cause) },
});

describe.each([
  ['apiregistration.k8s.io', 'apiservices'],
  ['apiextensions.k8s.io', 'customresourcedefinitions'],
])('a definition in %s', (group, plural) => {
  test('cannot take the storage of a built-in resource', async () => {
    expect(await define(struct({}), group, plural)).toMatchObject(refusal(422, 'is a built-in resource'));
    expect((await define(struct({}), group)).status).toBe(201);
  });

  test('that an earlier release let take it is not served', async () => {
    const status = { conditions: [{ type: 'Established', status: 'True' }] };
    expect(await customResources({ ...definitionOf(struct({}), group, plural), status })).toEqual([]);
    expect(await customResources({ ...definitionOf(struct({}), group), status })).toHaveLength(1);
  });

  test('has its objects left out of a restore if it took that storage', async () => {
    const check = (resource: string): Promise<unknown> => {
      const object = { apiVersion: `${group}/v9`, kind: 'Gizmo', metadata: { name: 'a', uid: 'a' } };
      const definition = { name: `${resource}.${group}`, uid: 'b', generation: 1, selectableFields: [] };
      return checkObject(Buffer.from(JSON.stringify({ resource, definition, object })), 1);
    };
    expect(await check(plural)).toBeUndefined();
    expect(await check('gizmos')).toMatchObject({ key: `/registry/${group}/gizmos/a` });
  });
});

test('an object of a schema has a limit on properties', async () => {
  const properties = Object.fromEntries(Array.from({ length: 10_001 }, (_, i) => [`k${i}`, { type: 'string' }]));
  expect(await define(struct(properties))).toMatchObject(refusal(422, 'at most 10000 properties'));
});

test('validation stops where a schema multiplies its work', async () => {
  expect((await define(list({ type: 'string', enum: ['x'.repeat(100_000)] }))).status).toBe(201);
  expect((await create('valid', ['x'.repeat(100_000)])).status).toBe(201);
  expect(await create('many', Array(300).fill('a'))).toMatchObject(refusal(422, 'work limit exceeded'));
});

describe('large defaults', () => {
  const padded = list(struct({ a: { type: 'string', default: 'x'.repeat(10_000) } }));

  test('cannot inflate a write', async () => {
    await define(padded);
    expect((await create('few', [{}])).status).toBe(201);
    expect(await create('many', Array(400).fill({}))).toMatchObject(refusal(413, 'the defaults of the schema'));
  });

  test('cannot inflate a read', async () => {
    await define(list(struct({})));
    await create('few', [{}]);
    await create('many', Array(100).fill({}));
    const type = { 'content-type': 'application/merge-patch+json' };
    await call('PATCH', `${DEFINITIONS}/gizmos.a.test`, { spec: { versions: versionsOf(padded) } }, type);
    const { items } = (await call('GET', GIZMOS)).body;
    expect([items[0].spec[0].a.length, items[1].spec[0].a?.length]).toEqual([10_000, undefined]);
  });
});
