import { expect, it } from 'vitest';
import type { JsonValue } from '../../../../src/machinery/api/object.ts';
import { customTable } from '../../../../src/machinery/printers/custom.ts';

function cells(spec: JsonValue, paths: string[]): JsonValue[] {
  const { print } = customTable(paths.map((jsonPath) => ({ name: 'A', type: 'string', jsonPath })));
  return print({ metadata: { name: 'a' }, spec }, 0).slice(1) as JsonValue[];
}

const nested = (depth: number): JsonValue => (depth === 0 ? 'leaf' : [nested(depth - 1)]);

it('gives up on a path whose unions multiply', () => {
  expect(cells(nested(4), [`.spec${'[0,0]'.repeat(4)}`])).toEqual(['leaf']);
  expect(cells(nested(20), [`.spec${'[0,0]'.repeat(20)}`])).toEqual([null]);
});

it('searches a large object several times', () => {
  const items = Array.from({ length: 5_000 }, (_, i) => ({ name: `n${i}` }));
  const paths = ['.spec.items[?(@.name=="n4999")].name', '..name', '.spec.items[*].name'];
  expect(cells({ items }, paths)).toEqual(['n4999', 'a', 'n0']);
});

it('does not copy an object into each of many columns', () => {
  const printed = cells('a'.repeat(100_000), Array(1_000).fill('.spec'));
  expect(printed).toHaveLength(256);
  expect(printed.filter((cell) => cell !== null)).toHaveLength(5);
});
