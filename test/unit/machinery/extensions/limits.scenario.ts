import { beforeEach, describe, expect, test } from 'vitest';
import type { JsonValue } from '../../../../src/machinery/api/object.ts';
import { listTypeFaults } from '../../../../src/machinery/extensions/list-types.ts';
import { validateRules } from '../../../../src/machinery/extensions/rule-validation.ts';
import { validateSchema } from '../../../../src/machinery/extensions/schema-validation.ts';
import { type RawSchema, structuralFaults } from '../../../../src/machinery/extensions/structural-rules.ts';
import { prune, type Structural } from '../../../../src/machinery/meta/structural.ts';
import { metered, newMeter, WorkExceeded } from '../../../../src/util/work-meter.ts';
import { type Answer, type TestApp, testApp } from '../../../support/app.ts';

const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const DEFINITION = `${DEFINITIONS}/gizmos.a.test`;
const GIZMOS = '/apis/a.test/v1/gizmos';
const merge = { 'content-type': 'application/merge-patch+json' };

const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const struct = (properties: Record<string, Structural>): Structural => ({ type: 'object', properties });
const list = (items: Structural): Structural => ({ type: 'array', items });
const fields = (n: number, schema: Structural): Structural =>
  struct(Object.fromEntries(times(n, (i) => [`k${i}`, schema])));
const versions = (spec: Structural): object[] => [
  { name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: struct({ spec }) } },
];

describe('through the API', () => {
  let app: TestApp;
  beforeEach(async () => {
    app = await testApp();
  });

  const define = (spec: Structural): Promise<Answer> =>
    app.call('POST', DEFINITIONS, {
      metadata: { name: 'gizmos.a.test' },
      spec: { group: 'a.test', scope: 'Cluster', names: { plural: 'gizmos', kind: 'Gizmo' }, versions: versions(spec) },
    });
  const create = (spec: JsonValue, metadata: object = { name: 'a' }): Promise<Answer> =>
    app.call('POST', GIZMOS, { apiVersion: 'a.test/v1', kind: 'Gizmo', metadata, spec });
  const refusal = ({ status, body }: Answer): unknown[] => [status, body.message];
  const HUGE_PATTERN = 'a{1000}'.repeat(400);

  test.each<Structural>([
    { type: 'string', pattern: HUGE_PATTERN },
    { type: 'string', maxLength: 1, 'x-kubernetes-validations': [{ rule: `self.matches("${HUGE_PATTERN}")` }] },
  ])('a pattern that expands too far is refused: %#', async (spec) => {
    expect(refusal(await define(spec))).toEqual([422, expect.stringMatching(/the pattern "a\{1000.* is too large/)]);
  });

  test('a stored definition with such a pattern, and its objects, can be listed and deleted', async () => {
    await define({ type: 'string', pattern: 'placeholder' });
    await create('placeholder', { name: 'a', finalizers: ['a.test/hold'] });
    const key = '/registry/apiextensions.k8s.io/customresourcedefinitions/gizmos.a.test';
    const { records } = await app.keyspace.list({ prefix: key, limit: 0, consistency: { type: 'linearizable' } });
    const text = new TextDecoder().decode(records[0]!.value).replace('placeholder', HUGE_PATTERN);
    const put = { type: 'put', key, meta: records[0]!.meta, value: new TextEncoder().encode(text) } as const;
    await app.keyspace.propose({ conditions: [], operations: [put] });

    expect((await app.call('GET', GIZMOS)).body.items).toHaveLength(1);
    expect(refusal(await create('b', { name: 'b' }))).toEqual([422, expect.stringContaining('is too large')]);
    expect((await app.call('PATCH', `${GIZMOS}/a`, { metadata: { finalizers: null } }, merge)).status).toBe(200);
    expect((await app.call('DELETE', `${GIZMOS}/a`)).status).toBe(200);
    expect((await app.call('PATCH', DEFINITION, { metadata: { labels: { a: 'b' } } }, merge)).status).toBe(200);
    expect((await app.call('DELETE', DEFINITION)).status).toBe(200);
    expect((await app.call('GET', DEFINITION)).status).toBe(404);
  });

  test('an object may have 10,000 properties', async () => {
    const wide = (n: number): Structural => list(fields(n, { type: 'string' }));
    expect(refusal(await define(wide(10_001)))).toEqual([422, expect.stringContaining('at most 10000 properties')]);
    expect((await define(wide(10_000))).status).toBe(201);
  });

  const padded = list(struct({ a: { type: 'string', default: 'x'.repeat(10_000) } }));
  const nested = (depth: number): Structural =>
    depth === 0 ? struct({}) : struct({ a: { ...list(nested(depth - 1)), default: times(10, () => ({})) } });

  test.each<[Structural, JsonValue]>([
    [padded, times(1000, () => ({}))],
    [nested(12), {}],
  ])('defaults that would inflate an object are refused: %#', async (schema, spec) => {
    expect((await define(schema)).status).toBe(201);
    expect(refusal(await create(spec))).toEqual([413, expect.stringContaining('the defaults of the schema')]);
  });

  test('a stored object is read without defaults that would inflate it', async () => {
    await define(list(struct({})));
    await create([{}], { name: 'few' });
    await create(
      times(1000, () => ({})),
      { name: 'many' },
    );
    expect((await app.call('PATCH', DEFINITION, { spec: { versions: versions(padded) } }, merge)).status).toBe(200);
    const { items } = (await app.call('GET', GIZMOS)).body;
    expect([items[0].spec[0].a.length, items[1].spec[0]]).toEqual([10_000, {}]);
    expect((await app.call('DELETE', `${GIZMOS}/many`)).status).toBe(200);
  });

  test('names of Object.prototype are ordinary fields', async () => {
    const keyed = { 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': ['__proto__'] };
    const item = struct({ ['__proto__']: { type: 'string', default: 'a' }, constructor: { type: 'string' } } as never);
    const rules = { 'x-kubernetes-validations': [{ rule: 'self.all(x, !has(x.constructor))' }], maxItems: 9 };
    expect((await define({ ...list(item), ...keyed, ...rules })).status).toBe(201);
    const made = await create([{}, { ['__proto__']: 'b' }]);
    expect(JSON.stringify(made.body.spec)).toBe('[{"__proto__":"a"},{"__proto__":"b"}]');
    expect(structuralFaults(item as RawSchema, '')).toEqual([]);
  });
});

describe('the work of validation', () => {
  function stepsOf(work: () => unknown): number {
    const meter = newMeter();
    metered(meter, work);
    return newMeter().steps - meter.steps;
  }
  const text: Structural = { type: 'string' };

  test.each<[string, Structural, JsonValue]>([
    ['branches', list({ ...text, anyOf: times(300, () => ({ maxLength: 9 })) }), times(300, () => 'a')],
    ['enums', list({ ...text, enum: times(3000, String) }), times(3000, () => '2999')],
    ['quoted enums', list({ ...text, enum: ['x'.repeat(100_000)] }), times(300, () => 'a')],
    ['properties', list(fields(1000, text)), times(300, () => ({ k0: '' }))],
    ['long paths', { additionalProperties: list(text) }, { ['k'.repeat(100_000)]: times(300, () => 1) }],
    ['formats', { allOf: times(300, () => ({ type: 'string', format: 'email' })) }, `${'a'.repeat(10_000)}@a`],
    ['patterns', { ...text, pattern: '(a?){500}b' }, 'a'.repeat(10_000)],
  ])('is stopped where the schema multiplies it: %s', (_name, schema, value) => {
    expect(() => metered({ steps: 2_000_000 }, () => validateSchema(value, schema))).toThrow(WorkExceeded);
  });

  test.each<[string, (n: number) => unknown]>([
    ['a wide object', (n) => validateSchema(Object.fromEntries(times(n, (i) => [`k${i}`, ''])), fields(n, text))],
    ['a set', (n) => listTypeFaults(times(n, String), { ...list(text), 'x-kubernetes-list-type': 'set' })],
    [
      'a wide branch',
      (n) =>
        structuralFaults({ ...fields(n, text), anyOf: [{ properties: fields(n, {}).properties }] } as RawSchema, ''),
    ],
    [
      'ratcheting of rules',
      (n) => {
        const schema = struct({ a: list({ ...text, 'x-kubernetes-validations': [{ rule: 'false' }] }) });
        expect(validateRules(schema, { a: times(n, String) }, { a: times(n, String) }, [])).toEqual([]);
      },
    ],
  ])('grows linearly for %s', (_name, work) => {
    expect(stepsOf(() => work(2000))).toBeLessThan(12 * stepsOf(() => work(200)));
  });

  test('ends after the errors that a response can list', () => {
    expect(
      validateSchema(
        times(100_000, () => 1),
        list(text),
      ),
    ).toHaveLength(1001);
  });

  test('unknown fields below a long key are all pruned, and few are named', () => {
    const inner = Object.fromEntries(times(1000, (i) => [`k${i}`, 1]));
    expect(prune({ ['k'.repeat(100_000)]: inner }, { additionalProperties: struct({}) })).toHaveLength(3);
    expect(inner).toEqual({});
  });
});
