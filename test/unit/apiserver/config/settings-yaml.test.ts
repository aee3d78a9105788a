// YAML that f110e01 accepted and may have stored as a setting, although a request may not contain it.
import { expect, test } from 'vitest';
import { parseConfigFile } from '../../../../src/apiserver/config/text.ts';
import { parseYaml } from '../../../../src/machinery/codec/yaml/yaml.ts';

test.each<[string, object]>([
  ['a: 1\nb\n  : [yes, "no"]\n', { a: 1, b: [true, 'no'] }],
  ['? a\n:\t&x {b: 1}\nc: {<<: *x}\n', { a: { b: 1 }, c: { b: 1 } }],
  ['? "a" b\n', { a: undefined }],
  ['%YAML 1.11\n---\na: 1\n', { a: 1 }],
  [`a: [${'1,'.repeat(150_000)}]`, { a: new Array(150_000).fill(1) }],
])('setting %# is still read', (text, value) => {
  expect(() => parseYaml(text)).toThrow('yaml: ');
  expect(parseConfigFile(text)).toStrictEqual(value);
});

test('aliases in such text are still limited', () => {
  const text = `x: 1\na\n  : [&a ${'a'.repeat(10_000)}${', *a'.repeat(400)}]`;
  expect(() => parseConfigFile(text)).toThrow('aliases expand the document');
});
