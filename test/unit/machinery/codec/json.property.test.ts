import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { jsonPatch } from '../../../../src/machinery/apply/json-patch.ts';
import {
  JsonSyntaxError,
  parseJson,
  parseRawJson,
  parseTree,
  stringifyJson,
} from '../../../../src/machinery/codec/json/json.ts';
import { parseYaml } from '../../../../src/machinery/codec/yaml/yaml.ts';
import { testApp } from '../../../support/app.ts';
import { damagedBytes, damagedText, forAll, nested, valueOrCleanError } from '../../../support/property.ts';

const documents = fc.json({ stringUnit: 'binary' });

test('any bytes give a value or a syntax error', async () => {
  const bytes = damagedBytes(documents.map((text) => new TextEncoder().encode(text)));
  await valueOrCleanError(bytes, parseJson, (error) => error instanceof JsonSyntaxError);
});

test('accepts exactly what JSON.parse accepts', async () => {
  await forAll(damagedText(documents, [...'{}[]",:\\.-+eE0 \n', '\\u', '\\ud800', 'null', '"__proto__":']), (text) => {
    try {
      JSON.parse(text);
    } catch {
      expect(() => parseJson(text)).toThrow(JsonSyntaxError);
      return;
    }
    expect(() => parseJson(text)).not.toThrow();
  });
});

test('printing a parsed document keeps its value', async () => {
  await forAll(documents, (text) => {
    expect(JSON.stringify(JSON.parse(stringifyJson(parseJson(text).value)))).toBe(text);
  });
});

test.each([
  ['[', '1', ']'],
  ['{"a":', '1.5', '}'],
])('%s%s%s nests 1,500 deep and no deeper', (open, inner, close) => {
  const deepest = nested(open, inner, close, 1500);
  expect(stringifyJson(parseJson(deepest).value)).toBe(deepest);
  for (const parse of [parseJson, parseYaml]) expect(() => parse(open + deepest + close)).toThrow('exceeded max depth');
});

test('a JSON patch cannot build what a request may not contain', () => {
  const tree = (depth: number) => parseTree(nested('{"a":', '1', '}', depth));
  const graft = (depth: number) => [{ op: 'replace', path: '/a'.repeat(750), value: tree(depth) }];
  expect(stringifyJson(jsonPatch(tree(750), graft(750)))).toBe(stringifyJson(tree(1500)));
  expect(() => jsonPatch(tree(750), graft(751))).toThrow('exceeded max depth');
  const doubling = Array.from({ length: 6 }, (_, i) => ({ op: 'copy', from: '/a', path: '/a'.repeat(700 << i) }));
  expect(() => jsonPatch(tree(750), doubling)).toThrow('exceeded max depth');
  expect(jsonPatch(tree(1550), [{ op: 'add', path: '/b', value: 1 }])).toHaveProperty('b', 1);
});

test('stored objects are not subject to the limit on requests', () => {
  const text = nested('[', '9007199254740993', ']', 1550);
  for (const parse of [parseTree, parseRawJson]) expect(stringifyJson(parse(text))).toBe(text);
});

test.each([
  ['numbers', `[${'1.0,'.repeat(20_000)}1]`],
  ['duplicate keys', `{${'"a":1,'.repeat(10_000)}"a":1}`],
])('a small body cannot fill the heap with the paths of %s', (_, many) => {
  expect(() => parseJson(`{"key":${many}}`)).not.toThrow();
  expect(() => parseJson(`{"${'k'.repeat(10_000)}":${many}}`)).toThrow('under long paths');
});

test.each([
  [490, 422],
  [510, 400],
  [2000, 400],
])('an invalid CRD with a schema %i levels deep gets status %i', async (depth, status) => {
  const schema = nested('{"type":"object","additionalProperties":', '{}', '}', depth);
  const body = `{"metadata":{"name":"a"},"spec":{"versions":[{"name":"v1","schema":{"openAPIV3Schema":${schema}}}]}}`;
  const { call } = await testApp();
  expect((await call('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', body)).status).toBe(status);
});
