// These depend on private state and on an error text of the `yaml` package, so an upgrade that changes either fails here.
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { parseYaml } from '../../src/codec/yaml.ts';

test.each([
  ['a:\n  b: "c\nd"\n  e: f\n', { a: { b: 'c d', e: 'f' } }],
  ["a:\n  b: 'c\n d'\n  e: f\n", { a: { b: 'c d', e: 'f' } }],
  ['a:\n  b: [c,\nd]\n  e: f\n', { a: { b: ['c', 'd'], e: 'f' } }],
  ['a:\n  b: {\nc: d\n}\n  e: |\n    f\ng: h\n', { a: { b: { c: 'd' }, e: 'f\n' }, g: 'h' }],
  ['a: "b"# c\n', { a: 'b' }],
])('%j is read as libyaml reads it, although the library rejects it', (text, value) => {
  expect(() => parse(text)).toThrow();
  expect(parseYaml(text).value).toEqual(value);
});
