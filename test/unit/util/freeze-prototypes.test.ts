import { expect, it } from 'vitest';
import '../../../src/util/freeze-prototypes.ts';

/** A careless walk along a user's path. */
function assign(root: object, path: string): void {
  const keys = path.split('.');
  keys.slice(0, -1).reduce((value, key) => Reflect.get(Object(value), key), root as Record<string, unknown>)[
    keys.at(-1)!
  ] = 1;
}

it.each([
  '__proto__.x',
  'constructor.prototype.x',
  'constructor.prototype.toString',
  'constructor.keys',
  'constructor.constructor.prototype.x',
  'toString.x',
  'list.constructor.prototype.0',
  'list.constructor.prototype.map',
  'list.map.x',
  'text.constructor.prototype.trim',
  'number.constructor.prototype.x',
  'map.constructor.prototype.get',
  'bytes.constructor.prototype.x',
  'error.constructor.prototype.name',
])('throws for a write to %s', (path) => {
  const data = { list: [], text: '', number: 1, map: new Map(), bytes: new Uint8Array(), error: new Error() };
  expect(() => assign(data, path)).toThrow(TypeError);
});

it('lets objects have keys that their prototype has', () => {
  const labels = {};
  for (const key of ['constructor', 'toString', 'hasOwnProperty', '__proto__']) assign(labels, key);
  expect(JSON.stringify(labels)).toBe('{"constructor":1,"toString":1,"hasOwnProperty":1,"__proto__":1}');
  expect(String(Object.assign(new TypeError(), { name: 'Mine', message: 'text' }))).toBe('Mine: text');
});
