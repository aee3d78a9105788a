import type { JsonValue } from '../api/object.ts';
import { goSyntaxStyle, render, type Style } from '../codec/json/render.ts';

const PLAIN: Style = {
  list: ['[', ']'],
  map: ['map[', ']'],
  separator: ' ',
  key: (name) => `${name}:`,
  scalar: (value) => (value === null ? '<nil>' : typeof value === 'number' ? goNumber(value) : String(value)),
};

/** Go's `%v` of a decoded JSON value: `map[a:1 b:x]`, `[x y]`, `<nil>`. */
export const goText = (value: JsonValue | undefined): string => render(value ?? null, PLAIN);

/** Go writes exponents of two digits, and writes them from 0.0001 downwards. */
function goNumber(value: number): string {
  const text = value !== 0 && Math.abs(value) < 1e-4 ? value.toExponential() : String(value);
  return text.replace(/e([+-])(\d)$/, 'e$10$2');
}

/** Go's `%#v` of a decoded JSON value: `map[string]interface {}{"a":1}`, `[]interface {}{"x"}`. */
export const goSyntax = (value: JsonValue | undefined): string => render(value ?? null, goSyntaxStyle('string'));

/** Go's `%T` of a decoded JSON value. */
export function goType(value: JsonValue | undefined): string {
  if (value === null || value === undefined) return '<nil>';
  if (typeof value === 'string') return 'string';
  if (typeof value === 'boolean') return 'bool';
  if (Array.isArray(value)) return '[]interface {}';
  return typeof value === 'object' ? 'map[string]interface {}' : 'float64';
}
