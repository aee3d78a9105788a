import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import table from '#tables/protobuf';
import changes from '#tables/protobuf.changes';
import type { JsonObject, JsonValue, KubeObject } from '../../../../src/machinery/api/object.ts';
import { builtins } from '../../../../src/machinery/api/resource.ts';
import { JsonTape } from '../../../../src/machinery/codec/json/tape.ts';
import { encodeListFrame } from '../../../../src/machinery/codec/protobuf/list.ts';
import { encodeProtobuf, encodeWatchFrame, messageOf } from '../../../../src/machinery/codec/protobuf/protobuf.ts';
import { recordEncoder, SIZES_FORMAT } from '../../../../src/machinery/codec/protobuf/stored.ts';
import { decodeStored, encodeStored } from '../../../../src/machinery/codec/stored.ts';
import { PLAIN_META, type StoredRecord } from '../../../../src/protocol/storage/keyspace.ts';
import { forAll, nested } from '../../../support/property.ts';
import recorded from './testdata/protobuf.json';
import { treeOf } from './trees.ts';

const hex = (...parts: Uint8Array[]) => Buffer.concat(parts).toString('hex');

function recordOf(apiVersion: string, kind: string, tree: JsonObject, modRevision = 7): StoredRecord {
  const metadata = { ...(tree.metadata as JsonObject), name: 'a' };
  const { value, tag } = encodeStored({ ...tree, apiVersion, kind, metadata });
  return { key: '', value, meta: { ...PLAIN_META, tag }, createRevision: 1, modRevision };
}

function expectTreeEncoding(record: StoredRecord, groupVersion: string, kind: string): void {
  const encoder = recordEncoder(groupVersion, kind);
  const object = decodeStored(record);
  const body = encodeProtobuf(object, groupVersion, kind);
  expect(hex(encoder.object(record))).toBe(hex(body));
  const types = ['ADDED', 'DELETED'];
  expect(hex(encoder.watchFrames(types.map((type) => ({ type, record }))))).toBe(
    hex(...types.map((type) => encodeWatchFrame(type, body))),
  );
  const empty = { metadata: { resourceVersion: '9' } };
  const { head, tail } = encodeListFrame(empty, groupVersion, `${kind}List`, 2 * encoder.itemLength(record)!);
  expect(hex(head, encoder.items([record, record]), tail)).toBe(
    hex(encodeProtobuf({ ...empty, items: [object, object] }, groupVersion, `${kind}List`)),
  );
}

const kinds = [...builtins.values()]
  .flatMap((rows) => [...rows.values()])
  .filter(({ storage }) => storage !== undefined);

test.each(kinds)(
  '$groupVersion $kind: bytes and stored sizes agree with the tree encoder',
  async ({ groupVersion, kind }) => {
    const property = fc.property(treeOf(messageOf(groupVersion, kind), 4), fc.maxSafeNat(), (tree, revision) => {
      const record = recordOf(groupVersion, kind, tree as JsonObject, revision);
      expectTreeEncoding(record, groupVersion, kind);
      expectTreeEncoding(record, 'meta.k8s.io/v1', 'PartialObjectMetadata');
    });
    await fc.assert(property, { numRuns: 15 });
  },
);

test('maps with escapes, integer keys and any characters', async () => {
  const text = fc.string({ unit: fc.constantFrom(...'019a!"\\\n<,}é\ufeff\uffff\u{1f600}'), maxLength: 3 });
  await forAll(fc.dictionary(text, text, { maxKeys: 4 }), (data) =>
    expectTreeEncoding(recordOf('v1', 'ConfigMap', { data }), 'v1', 'ConfigMap'),
  );
});

test.each<[string, JsonObject]>([
  ['nulls', { metadata: { creationTimestamp: null }, spec: { containers: null, affinity: null } }],
  ['more tokens than the tape holds', { metadata: { finalizers: Array(20_000).fill('f') } }],
  ['more levels', { metadata: { managedFields: [{ fieldsV1: JSON.parse(nested('{"f:a":', '{}', '}', 100)) }] } }],
])('a pod with %s', (_, tree) => expectTreeEncoding(recordOf('v1', 'Pod', tree), 'v1', 'Pod'));

test('sizes of another format are ignored', () => {
  const record = recordOf('v1', 'ConfigMap', {});
  record.meta.tag.sizes![0] = SIZES_FORMAT + 1;
  expect(recordEncoder('v1', 'ConfigMap').itemLength(record)).toBeUndefined();
});

// A later release adds only fields that are written where present, so it leaves the earlier fingerprints alone.
test.each([
  ['1.36', table, '1 03a79c00ae99d24a'],
  ['1.37', changes['1.37'], '1 d1d9f672fd6aa8b3'],
])('the format of stored sizes changes whenever the encoding of %s does', (release, messages, fingerprint) => {
  const hash = createHash('sha256').update(JSON.stringify(messages));
  for (const { groupVersion, kind } of kinds.filter((row) => row.release === release))
    hash.update(encodeProtobuf({ metadata: {} }, groupVersion, kind));
  for (const { json } of recorded) {
    const object = JSON.parse(json) as KubeObject;
    hash.update(encodeProtobuf(object, object.apiVersion!, object.kind!));
  }
  const hint = 'raise SIZES_FORMAT with the fingerprint: lists of records with outdated sizes would be aborted';
  expect(`${SIZES_FORMAT} ${hash.digest('hex').slice(0, 16)}`, hint).toBe(fingerprint);
});

test('field sets are skipped whole, and a map key of that name is still read', () => {
  const fieldsV1 = { 'k:{"name":"}\\"{"}': { '.': {}, 'f:\\': {} }, 'f:}': {} };
  const metadata = { managedFields: [{ fieldsV1, subresource: 'status' }, { fieldsV1: {} }] };
  expectTreeEncoding(recordOf('v1', 'ConfigMap', { metadata, data: { fieldsV1: '{' } }), 'v1', 'ConfigMap');
  const [group, kind] = ['apiextensions.k8s.io/v1', 'CustomResourceDefinition'];
  const openAPIV3Schema = { properties: { fieldsV1: { type: 'object', maxLength: 999_999_999_999_999 } } };
  expectTreeEncoding(recordOf(group, kind, { spec: { versions: [{ schema: { openAPIV3Schema } }] } }), group, kind);
});

test.each([
  '1969-12-31T23:59:59Z',
  '0001-01-01T00:00:00Z',
  '1970-01-01T00:00:00Z',
  '2028-02-29T23:59:59Z',
  '9999-12-31T00:00:00Z',
])('the time %s', (creationTimestamp) =>
  expectTreeEncoding(recordOf('v1', 'Pod', { metadata: { creationTimestamp } }), 'v1', 'Pod'),
);

describe('a record that is the template of the next', () => {
  /** Changes some values, and rarely the structure. Only free text has the characters that base64 lacks. */
  function varied(value: JsonValue, next: () => number): JsonValue {
    const choice = next();
    if (Array.isArray(value)) return value.slice(choice === 0 ? 1 : 0).map((each) => varied(each, next));
    if (typeof value === 'object' && value !== null)
      return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, varied(each ?? null, next)]));
    if (choice % 3 !== 0) return value;
    if (typeof value === 'boolean') return !value;
    if (typeof value === 'number') return choice % 2 === 0 ? Math.trunc(value / 10) : choice;
    if (typeof value !== 'string') return value;
    if (/^\d{4}-/.test(value)) return `${1900 + choice}${value.slice(4)}`;
    const swapped = value.replaceAll('a', 'b');
    if (!/[é_]/.test(value)) return swapped;
    return [swapped, '', value.repeat(9), `${value}"},\\`, value.replace('é', '\n')][choice % 5]!;
  }

  function expectAsAlone(records: StoredRecord[], groupVersion: string, kind: string): void {
    const encoder = recordEncoder(groupVersion, kind);
    expect(hex(encoder.items(records))).toBe(hex(...records.map((record) => encoder.items([record]))));
    const events = records.map((record) => ({ type: 'ADDED', record }));
    expect(hex(encoder.watchFrames(events))).toBe(hex(...events.map((event) => encoder.watchFrames([event]))));
  }

  test.each(kinds)('$groupVersion $kind: gives the bytes of each record alone', async ({ groupVersion, kind }) => {
    const choices = fc.iterator(fc.noBias(fc.nat(199)), { minLength: Infinity });
    const property = fc.property(treeOf(messageOf(groupVersion, kind), 4), choices, (tree, stream) => {
      const next = (): number => stream.next().value!;
      const records = [1, 22, 22, 3e9, 5].map((revision) =>
        recordOf(groupVersion, kind, varied(tree, next) as JsonObject, revision),
      );
      expectAsAlone(records, groupVersion, kind);
      expectAsAlone(records, 'meta.k8s.io/v1', 'PartialObjectMetadata');
    });
    await fc.assert(property, { seed: 1, numRuns: 8 });
  });

  const replica = (i: number, finalizers = ['f']) => {
    const fieldsV1 = { [`k:{"ip":"10.0.0.${i}}"}`]: { '.': {} } };
    const metadata = { uid: `u${i}`, generation: i, finalizers, managedFields: [{ fieldsV1 }] };
    return recordOf('v1', 'Pod', { metadata, spec: { nodeName: 'n'.repeat(i) } }, i);
  };

  test('saves tokenizing the replicas of one output, and none of the next', () => {
    const records = [1, 10, 11, 130, 2].map((i) => replica(i));
    expectAsAlone(records, 'v1', 'Pod');
    using load = vi.spyOn(JsonTape.prototype, 'load');
    for (const outputs of [1, 2]) {
      recordEncoder('v1', 'Pod').items(records);
      expect(load.mock.calls.filter(([json]) => records.some(({ value }) => value === json))).toHaveLength(outputs);
    }
  });

  test('may have a longer list, or too many values', () => {
    const lists = [['f'], ['f', 'g'], ['f'], [], Array(3_000).fill('f'), Array(3_000).fill('g')];
    for (const [i, list] of lists.entries())
      expectAsAlone([replica(1, lists.at(i - 1)), replica(2, list)], 'v1', 'Pod');
  });
});
