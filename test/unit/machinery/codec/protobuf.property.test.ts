import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { decodeProtobuf, encodeProtobuf, ProtobufError } from '../../../../src/machinery/codec/protobuf/protobuf.ts';
import { Writer } from '../../../../src/machinery/codec/protobuf/wire.ts';
import { fromBase64 } from '../../../../src/util/base64.ts';
import { damagedBytes, nested, valueOrCleanError } from '../../../support/property.ts';
import recorded from './testdata/protobuf.json';

/** An envelope whose object has `content` at a path of field numbers. */
function envelope(groupVersion: string, kind: string, path: number[], content: Uint8Array): Uint8Array {
  const writer = new Writer();
  writer.prefix(content);
  for (const field of [2, ...path].reverse()) writer.message(field, 0);
  const typeMeta = writer.mark();
  writer.string(2, kind);
  writer.string(1, groupVersion);
  writer.message(1, typeMeta);
  writer.prefix(Buffer.from('k8s\0'));
  return writer.finish();
}

/** A ControllerRevision with `raw` as its data. */
const revision = (raw: Uint8Array): Uint8Array => envelope('apps/v1', 'ControllerRevision', [2, 1], raw);

test('any bytes give an object that can be encoded again, or a ProtobufError', async () => {
  await valueOrCleanError(
    damagedBytes(fc.constantFrom(...recorded.map(({ protobuf }) => fromBase64(protobuf)))),
    (bytes) => {
      const { object, groupVersion, kind } = decodeProtobuf(bytes);
      expect(() => encodeProtobuf(object, groupVersion, kind)).not.toThrow();
    },
    (error) => error instanceof ProtobufError,
  );
});

test('messages nest 500 deep and no deeper', () => {
  const decode = (depth: number) => () => {
    // spec.versions.schema.openAPIV3Schema.not.not…
    const path = [2, 7, 4, 1, ...Array<number>(depth - 5).fill(28)];
    decodeProtobuf(envelope('apiextensions.k8s.io/v1', 'CustomResourceDefinition', path, new Uint8Array()));
  };
  expect(decode(500)).not.toThrow();
  for (const depth of [501, 100_000]) expect(decode(depth)).toThrow('exceeded max depth of 500');
});

test('embedded envelopes count towards the depth', () => {
  let bytes = revision(Buffer.from('{}'));
  for (let i = 0; i < 500; i++) bytes = revision(bytes);
  expect(() => decodeProtobuf(bytes)).toThrow('exceeded max depth of 500');
});

test('embedded JSON has the limit of JSON', () => {
  expect(() => decodeProtobuf(revision(Buffer.from(nested('[', '', ']', 1501))))).toThrow('exceeded max depth');
});

test.each([-1000, 1e9])('a MicroTime with %i nanoseconds is rejected', (nanos) => {
  const time = new Writer();
  time.integer(2, nanos);
  time.integer(1, 1);
  expect(() => decodeProtobuf(envelope('coordination.k8s.io/v1', 'Lease', [2, 4], time.finish()))).toThrow(
    'out of range',
  );
});
