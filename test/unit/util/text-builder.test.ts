import { expect, test, vi } from 'vitest';
import { quote } from '../../../src/machinery/status/status.ts';
import { escapeMany } from '../../../src/util/text-builder.ts';

vi.mock('../../../src/util/text-builder.ts', { spy: true });

test('escapeMany gives V8 no more than 4,096 characters at a time', () => {
  const characters = /"/g;
  const replace = vi.spyOn(characters, Symbol.replace);
  expect(escapeMany('"\n'.repeat(5_000), characters, (one) => `\\${one}`)).toBe('\\"\n'.repeat(5_000));
  expect(replace.mock.calls.map(([piece]) => piece.length)).toEqual([4_096, 4_096, 1_808]);
});

test('quote escapes in pieces', () => {
  expect(quote('a"b')).toBe('"a\\"b"');
  expect(escapeMany).toHaveBeenLastCalledWith('a"b', expect.any(RegExp), expect.any(Function));
});

test.each([4_094, 4_095, 4_096])('a surrogate pair after %i characters stays whole', (length) => {
  const start = 'a'.repeat(length);
  expect(quote(`${start}😀\u{e0001}\ud800`)).toBe(`"${start}😀\\U000e0001\\ud800"`);
});
