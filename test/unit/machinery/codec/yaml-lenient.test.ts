import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { parseYaml } from '../../../../src/machinery/codec/yaml/yaml.ts';

test.each([
  ['a:\n  b: "c\nd"\n  e: f\n', { a: { b: 'c d', e: 'f' } }],
  ["a:\n  b: 'c\n d'\n  e: f\n", { a: { b: 'c d', e: 'f' } }],
  ['a:\n  b: [c,\nd]\n  e: f\n', { a: { b: ['c', 'd'], e: 'f' } }],
  ['a:\n  b: {\nc: d\n}\n  e: |\n    f\ng: h\n', { a: { b: { c: 'd' }, e: 'f\n' }, g: 'h' }],
  ['a: "b"# c\n', { a: 'b' }],
])('%j is read as libyaml reads it, although YAML 1.2 does not allow it', (text, value) => {
  expect(() => parse(text)).toThrow();
  expect(parseYaml(text).value).toEqual(value);
});

// Stored settings may be written this way.
test.each([
  ['a: [http://b/c?d=e, ::1]', { a: ['http://b/c?d=e', '::1'] }],
  ['a: {b: :c, d: ?e, f:[g]}', { a: { b: ':c', d: '?e', f: ['g'] } }],
  ['a: &b.c/d 1\ne: *b.c/d', { a: 1, e: 1 }],
  ['a: {"b"\n  : 1}', { a: { b: 1 } }],
  ['a: "\\/\\ud83d\\ude00"', { a: '/😀' }],
  ['a: b\n\t', { a: 'b' }],
])('%j is accepted, although libyaml rejects it', (text, value) => {
  expect(parseYaml(text).value).toEqual(value);
});
