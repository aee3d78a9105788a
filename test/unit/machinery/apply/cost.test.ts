import { describe, expect, test } from 'vitest';
import type { JsonObject, JsonValue, KubeObject } from '../../../../src/machinery/api/object.ts';
import { EMPTY_SET, type FieldSet, setOf, union, unionOfAll } from '../../../../src/machinery/apply/field-set.ts';
import { jsonPatch } from '../../../../src/machinery/apply/json-patch.ts';
import { builtinKind, customKind } from '../../../../src/machinery/apply/kind-type.ts';
import { managedFieldsProblem, updateManagedFields } from '../../../../src/machinery/apply/managed-fields.ts';
import { type ApplyOptions, serverSideApply } from '../../../../src/machinery/apply/server-side-apply.ts';
import { strategicMergePatch } from '../../../../src/machinery/apply/strategic-merge-patch.ts';
import { typeErrors } from '../../../../src/machinery/apply/type-errors.ts';
import { countedReads } from '../../../support/counted-reads.ts';

const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i));
const keys = (count: number, prefix = 'k', value: JsonValue = ''): JsonObject =>
  Object.fromEntries(times(count, (i) => [prefix + i, value]));
const POD = builtinKind('v1', 'Pod')!;
const pod = (containers: JsonValue[], more: JsonObject = {}): JsonObject => ({ spec: { containers, ...more } });

describe('a strategic merge patch', () => {
  const named = times(1_000, (i) => ({ name: `c${i}` }));

  test.each<[string, JsonObject]>([
    ['merges', pod(named)],
    ['adds', pod(times(1_000, (i) => ({ name: `d${i}` })))],
    ['deletes', pod(named.map((item) => ({ ...item, $patch: 'delete' })))],
    ['orders', pod([], { '$setElementOrder/containers': times(1_000, (i) => named[(i * 7) % 1_000]!) })],
  ])('reads each item a few times when it %s', (_, patch) => {
    const { tree, reads } = countedReads([pod(named), patch] as const);
    strategicMergePatch(tree[0], tree[1], POD);
    expect(reads()).toBeLessThan(20 * named.length);
  });

  test('cannot merge into one growing item again and again', () => {
    const patch = (count: number) => pod(times(count, (i) => ({ name: 'c', env: [{ name: `e${i}` }] })));
    expect(strategicMergePatch(pod([]), patch(100), POD)).toHaveProperty('spec.containers.0.env.length', 100);
    expect(() => strategicMergePatch(pod([]), patch(1_500), POD)).toThrow('limit of 600000 map entries and list items');
  });
});

describe('a JSON patch', () => {
  const document = { a: times(100_000, () => 0) };

  test('has a limit on copied values', () => {
    const copies = times(2, (i) => ({ op: 'copy', from: '/a', path: `/b${i}` }));
    expect(() => jsonPatch(document, copies)).toThrow('limit of 150000 values copied');
  });

  test('has a limit on shifted items, which appending does not reach', () => {
    const adds = (path: string) => times(3_000, () => ({ op: 'add', path, value: 1 }));
    expect(jsonPatch(document, adds('/a/-'))).toHaveProperty('a.length', 103_000);
    expect(() => jsonPatch(document, adds('/a/0'))).toThrow('list items shifted');
  });
});

describe('managed fields', () => {
  const options: ApplyOptions = {
    kind: builtinKind('v1', 'ConfigMap')!,
    kindName: 'ConfigMap',
    groupVersion: 'v1',
    manager: 'me',
    subresource: '',
    now: new Date(0),
    force: false,
    finish: (object) => object,
  };
  const configMap = (data: JsonObject, managedFields?: JsonObject[]): KubeObject => ({
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'a', ...(managedFields && { managedFields }) },
    data,
  });
  const entry = (manager: string, fieldsV1: JsonObject, operation = 'Apply', apiVersion = 'v1'): JsonObject => ({
    manager,
    operation,
    apiVersion,
    fieldsType: 'FieldsV1',
    fieldsV1,
  });

  test('sets are joined in one pass as they are in pairs', () => {
    const paths = [['f:a'], ['f:a', 'f:b'], ['f:a', 'f:c', 'f:d'], ['f:a', 'f:c'], ['f:e', 'f:b'], ['f:a']];
    for (let chosen = 0; chosen < 1 << paths.length; chosen++) {
      const sets: FieldSet[] = paths.filter((_, i) => chosen & (1 << i)).map((path) => setOf([path]));
      expect(unionOfAll(sets)).toEqual(sets.reduce(union, EMPTY_SET));
    }
  });

  test('the oldest of many updaters become one', () => {
    const entries = times(500, (i) => entry(`m${i}`, { 'f:data': { [`f:k${i}`]: {} } }, 'Update'));
    const live = configMap(keys(500), entries);
    const { managedFields } = updateManagedFields(live, live, options).metadata;
    const sizes = managedFields!.map(({ fieldsV1 }) => Object.keys(fieldsV1!['f:data']!).length);
    expect(sizes).toEqual([491, ...times(9, () => 1)]);
  });

  test('an update drops them, and an apply is refused, beyond the limit on fields', () => {
    const large = configMap(keys(65_000));
    expect(updateManagedFields(undefined, large, options).metadata).toEqual({ name: 'a' });
    expect(() => serverSideApply(undefined, large, options)).toThrow('limit of 65000 fields');
  });

  test('a large object is not converted to many versions', () => {
    const same = (object: KubeObject): KubeObject => object;
    const versions = { ...options, otherVersion: () => ({ kind: options.kind, convert: same, back: same }) };
    const live = (count: number) =>
      configMap(
        keys(1_000),
        times(count, (i) => entry(`m${i}`, { 'f:data': {} }, 'Apply', `v${i + 2}`)),
      );
    expect(serverSideApply(live(3), configMap({ a: '' }), versions).metadata.managedFields).toHaveLength(4);
    expect(() => serverSideApply(live(200), configMap({ a: '' }), versions)).toThrow('each API version');
  });

  test('conflicts under a long key are counted, and the first are listed', () => {
    const custom = { ...options, kind: customKind(undefined) };
    const config = (value: number) => configMap({ ['k'.repeat(10_000)]: keys(1_000, 'k', value) });
    const live = serverSideApply(undefined, config(1), custom);
    const conflicting = () => serverSideApply(live, config(2), { ...custom, manager: 'you' });
    expect(conflicting).toThrow('Apply failed with 1000 conflicts');
    expect(conflicting).toThrow(/\nand 947 more$/);
  });

  test('100 type errors are listed', () => {
    expect(typeErrors(options.kind.type, configMap(keys(1_000, 'k', 1)))!.split('\n')).toHaveLength(101);
  });

  test('defaults of list keys count', () => {
    const items = {
      type: 'object',
      properties: { id: { type: 'string', default: 'd'.repeat(10_000) }, n: { type: 'integer' } },
    };
    const list = { type: 'array', items, 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': ['id', 'n'] };
    const { type } = customKind({ type: 'object', properties: { list } });
    expect(() => typeErrors(type, { list: times(1_000, (n) => ({ n })) })).toThrow('in the keys of list items');
  });

  test('a path element cannot hide a large document', () => {
    const element = `v:[${times(2_000, () => '{}')}]`;
    expect(managedFieldsProblem([entry('m', { [element]: {} })])).toContain('limit');
  });
});
