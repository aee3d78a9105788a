import { gunzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { documentResponse } from '../../../../src/apiserver/discovery/openapi/body.ts';
import { lazyObject } from '../../../../src/apiserver/discovery/openapi/lazy.ts';
import { encodeV2, encodeV3 } from '../../../../src/apiserver/discovery/openapi/protobuf.ts';
import { protobufPieces } from '../../../../src/apiserver/discovery/openapi/protobuf-pieces.ts';
import { isolateMemory } from '../../../../src/util/memory-budget.ts';
import { testApp } from '../../../support/app.ts';

const MIB = 1 << 20;
const names = Array.from({ length: 20 }, (_, i) => `name${i}`);
const schemas = lazyObject(names, (name) => ({ type: 'object', description: name.repeat(50_000) }));
const paths = { '/a': { get: { operationId: 'a' } }, '/b': {} };

test.each([
  [encodeV2, { swagger: '2.0', paths, definitions: schemas, parameters: {} }],
  [encodeV3, { openapi: '3.0.0', paths, components: { schemas, securitySchemes: { a: { type: 'apiKey' } } } }],
  [encodeV3, { paths: {}, components: {} }],
])('protobuf in pieces is the same as whole: %#', (encode, document) => {
  const pieces = [...protobufPieces(document, encode)];
  expect(Buffer.concat(pieces).equals(encode(document))).toBe(true);
  expect(Math.max(...pieces.map(({ length }) => length))).toBeLessThan(MIB / 2);
});

function largeDocument(mayCompress: boolean): {
  made: number;
  cache: Map<string, Uint8Array>;
  get(): Promise<Response>;
} {
  function* pieces(): Generator<Uint8Array> {
    for (let i = 0; i < 30; i++) yield new Uint8Array(MIB).fill(++document.made);
  }
  const cache = new Map<string, Uint8Array>();
  const get = (): Promise<Response> =>
    documentResponse({ bodies: cache, contentType: 'a', mayCompress, pieces }, new Headers(), { method: 'GET' });
  const document = { made: 0, cache, get };
  return document;
}

test('a large document is made as the client reads it, within the memory budget', async () => {
  const document = largeDocument(false);
  const response = await document.get();
  expect(document.made).toBe(7);
  expect(isolateMemory.usage.reserved).toBe(16 * MIB);
  const body = new Uint8Array(await response.arrayBuffer());
  expect([body.length, body[0], body[7 * MIB], body.at(-1)]).toEqual([30 * MIB, 1, 8, 30]);
  expect([isolateMemory.usage.reserved, document.cache.size]).toEqual([0, 0]);

  await (await document.get()).body!.cancel();
  expect(isolateMemory.usage.reserved).toBe(0);
});

test('its compressed form is cached', async () => {
  const document = largeDocument(true);
  for (const _ of ['made', 'cached'])
    expect(gunzipSync(await (await document.get()).arrayBuffer()).length).toBe(30 * MIB);
  expect(document.made).toBe(30);
});

test('version 2 has 1,000 served versions', async () => {
  const { call } = await testApp();
  const schema = { openAPIV3Schema: { type: 'object' } };
  const versions = Array.from({ length: 1001 }, (_, i) => ({ name: `v${i + 1}`, served: true, storage: !i, schema }));
  await call('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'gizmos.a.test' },
    spec: { group: 'a.test', scope: 'Cluster', names: { plural: 'gizmos', kind: 'Gizmo' }, versions },
  });
  const { body } = await call('GET', '/openapi/v2');
  const count = (part: object, end: string): number => Object.keys(part).filter((key) => key.endsWith(end)).length;
  expect([count(body.definitions, '.Gizmo'), count(body.paths, '/gizmos')]).toEqual([1000, 1000]);
});
