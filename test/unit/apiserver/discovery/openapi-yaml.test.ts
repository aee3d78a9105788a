import { expect, it } from 'vitest';
import { encodeV2, encodeV3 } from '../../../../src/apiserver/discovery/openapi/protobuf.ts';
import { gnosticYaml } from '../../../../src/apiserver/discovery/openapi/yaml.ts';
import type { JsonValue } from '../../../../src/machinery/api/object.ts';
import { ask, customRows, deps } from './support.ts';

const SENTENCE = 'word '.repeat(30).trim();

it.each<[JsonValue, string]>([
  ['merge', 'merge\n'],
  [true, 'true\n'],
  [1.5, '1.5\n'],
  [[], '[]\n'],
  [{ version: 'v1', group: '' }, 'group: ""\nversion: v1\n'],
  [['1', 'null', '*', "it's: so"], `- "1"\n- "null"\n- '*'\n- 'it''s: so'\n`],
  [
    [{ a: { b: [1, { c: {} }] }, d: [[1, 2]] }],
    '- a:\n    b:\n        - 1\n        - c: {}\n  d:\n    - - 1\n      - 2\n',
  ],
  [[{ rule: 'a &&\nb', message: SENTENCE }], `- message: ${SENTENCE}\n  rule: |-\n    a &&\n    b\n`],
  ['a\nb\n', '|\n    a\n    b\n'],
])('%j is written as gnostic writes it', (value, text) => {
  expect(gnosticYaml(value)).toBe(text);
});

it('the protobuf forms keep examples and links', () => {
  const schemas = { a: { example: { size: 1 }, externalDocs: { url: 'https://example.com' } } };
  for (const bytes of [encodeV2({ definitions: schemas }), encodeV3({ components: { schemas } })])
    for (const part of ['size: 1\n', 'https://example.com']) expect(new TextDecoder().decode(bytes)).toContain(part);
});

it('indentation cannot outgrow a deep value', () => {
  let value: JsonValue = Array(1000).fill(0);
  for (let i = 0; i < 400; i++) value = { a: value };
  expect(JSON.parse(gnosticYaml(value))).toEqual(value);
});

it.each([
  ['/openapi/v2', 'v2'],
  ['/openapi/v3/apis/toys.example.com/v1', 'v3'],
])('the protobuf form of %s has extensions in block style', async (path, version) => {
  const accept = `application/com.github.proto-openapi.spec.${version}@v1.0+protobuf`;
  const response = await ask(path, { accept }, deps({ custom: await customRows() }));
  expect((await response!.text()).includes('- fieldPath: spec.size\n')).toBe(true);
});
