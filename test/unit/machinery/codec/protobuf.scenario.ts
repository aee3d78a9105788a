import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { KubeObject } from '../../../../src/machinery/api/object.ts';
import { builtins } from '../../../../src/machinery/api/resource.ts';
import { arrange } from '../../../../src/machinery/codec/arrange.ts';
import { parseJson, plainValue, stringifyJson } from '../../../../src/machinery/codec/json/json.ts';
import { message, messageName } from '../../../../src/machinery/codec/plan.ts';
import {
  decodeProtobuf,
  encodeProtobuf,
  encodeWatchFrame,
  hasProtobuf,
  ProtobufError,
} from '../../../../src/machinery/codec/protobuf/protobuf.ts';
import { decodeTyped } from '../../../../src/machinery/codec/typed.ts';
import recorded from './testdata/protobuf.json';
import { treeOf } from './trees.ts';

const fromBase64 = (text: string) => Uint8Array.from(atob(text), (c) => c.charCodeAt(0));

/** Answers of kube-apiserver 1.36.3 to the same request in both forms. */
describe('recorded answers', () => {
  const rows = recorded.map((row) => {
    const json = JSON.parse(row.json) as KubeObject;
    return [`${json.kind} ${json.metadata.name ?? ''}`, row] as const;
  });
  test.each(rows)('%s decodes to its JSON and encodes to the same bytes', (_, row) => {
    const bytes = fromBase64(row.protobuf);
    const { groupVersion, kind, object } = decodeProtobuf(bytes);
    // Kinds inside claim templates and lists are not on the wire: conversion sets them.
    expect(stringifyJson(object)).toBe(row.json.replaceAll('{"kind":"PersistentVolumeClaim","apiVersion":"v1",', '{'));
    expect(encodeProtobuf(object, groupVersion, kind)).toEqual(bytes);
  });
});

test('integers of 64 bits, negative ones too', () => {
  for (const revision of [9223372036854775807n, -9223372036854775808n, -1, 9007199254740993n, 0]) {
    const object: KubeObject = { metadata: {}, revision };
    const decoded = decodeProtobuf(encodeProtobuf(object, 'apps/v1', 'ControllerRevision')).object;
    expect(decoded.revision).toBe(revision);
  }
});

test('a Table and a custom resource have no protobuf', () => {
  expect(hasProtobuf('meta.k8s.io/v1', 'Table')).toBe(false);
  expect(hasProtobuf('bug.test/v1', 'Gizmo')).toBe(false);
  expect(hasProtobuf('meta.k8s.io/v1', 'PartialObjectMetadataList')).toBe(true);
  expect(() => encodeProtobuf({ metadata: {} }, 'bug.test/v1', 'Gizmo')).toThrow(ProtobufError);
});

test('a watch frame says its length, then its event, bare', () => {
  const frame = encodeWatchFrame('ADDED', Uint8Array.of(1, 2, 3));
  expect([...frame]).toEqual([0, 0, 0, 14, 10, 5, ...new TextEncoder().encode('ADDED'), 18, 5, 10, 3, 1, 2, 3]);
});

describe('what is wrong with a body', () => {
  const field = (number: number, ...content: number[]) => [number * 8 + 2, content.length, ...content];
  const text = (value: string) => [...new TextEncoder().encode(value)];
  const enveloped = (groupVersion: string, kind: string, ...content: number[]) =>
    Uint8Array.from([
      ...text('k8s\0'),
      ...field(1, ...field(1, ...text(groupVersion)), ...field(2, ...text(kind))),
      ...field(2, ...content),
    ]);
  const named = field(1, ...field(1, ...text('a')));

  test.each<[string, number[], string]>([
    ['a field of another wire type', [8, 5], 'proto: wrong wireType = 0 for field ObjectMeta'],
    ['a group that was not begun', [12], 'proto: ConfigMap: wiretype end group for non-group'],
    ['a field without a number', [0, 0], 'proto: ConfigMap: illegal tag 0 (wire type 0)'],
    ['a part that is cut', [10, 50, 1], 'unexpected EOF'],
  ])('%s is told of the object', (_, content, why) => {
    const refused = expect(() => decodeProtobuf(enveloped('v1', 'ConfigMap', ...content)));
    refused.toThrow(new ProtobufError(why, { groupVersion: 'v1', kind: 'ConfigMap' }));
  });

  test('unknown fields of every wire type are passed over, groups whole', () => {
    const unknown = [96, 5, 97, ...new Array(8).fill(0), ...field(12, 1, 2), 99, 8, 7, 99, 100, 100, 101, 0, 0, 0, 0];
    const { object } = decodeProtobuf(enveloped('v1', 'ConfigMap', ...unknown, ...named));
    expect(object).toEqual({ kind: 'ConfigMap', apiVersion: 'v1', metadata: { name: 'a' } });
  });

  test('what an envelope does not say is as expected', () => {
    const expected = { groupVersion: 'v1', kind: 'ConfigMap' };
    for (const [groupVersion, kind] of [
      ['', ''],
      ['v1', ''],
      ['', 'ConfigMap'],
      ['a/b/c', 'ConfigMap'],
    ] as const) {
      expect(decodeProtobuf(enveloped(groupVersion, kind, ...named), expected).object.kind).toBe('ConfigMap');
    }
    expect(() => decodeProtobuf(enveloped('v2', '', ...named), expected)).toThrow(
      'no kind "ConfigMap" is registered for version "v2"',
    );
  });
});

test('random bytes are refused, not crashed on', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 64 }), (tail) => {
      const bytes = Uint8Array.of(
        0x6b,
        0x38,
        0x73,
        0,
        10,
        10,
        10,
        2,
        0x76,
        0x31,
        18,
        4,
        0x50,
        0x6f,
        0x64,
        0x73,
        ...tail,
      );
      expect(() => decodeProtobuf(bytes)).toThrow(ProtobufError);
      const pod = Uint8Array.of(
        0x6b,
        0x38,
        0x73,
        0,
        10,
        9,
        10,
        2,
        0x76,
        0x31,
        18,
        3,
        0x50,
        0x6f,
        0x64,
        18,
        tail.length,
        ...tail,
      );
      try {
        decodeProtobuf(pod);
      } catch (error) {
        expect(error).toBeInstanceOf(ProtobufError);
      }
    }),
    { numRuns: 2000 },
  );
});

describe('JSON to protobuf and back', () => {
  const kinds = [...builtins].flatMap(([groupVersion, rows]) =>
    [...rows.values()].map((row) => [groupVersion, row.kind] as const),
  );
  test.each([...new Map(kinds.map((k) => [k.join(' '), k])).values()])('%s %s', async (groupVersion, kind) => {
    const plan = message(messageName(groupVersion, kind) as string);
    await fc.assert(
      fc.property(treeOf(plan, 4), (tree) => {
        const decoded = decodeTyped(plainValue(tree), groupVersion, kind).object;
        const object = arrange({ ...decoded, kind, apiVersion: groupVersion });
        const { object: back } = decodeProtobuf(encodeProtobuf(object, groupVersion, kind));
        expect(stringifyJson(back)).toBe(stringifyJson(object));
        expect(decodeTyped(parseJson(stringifyJson(back)), groupVersion, kind).object).toEqual(back);
      }),
      { numRuns: 15 },
    );
  });
});
