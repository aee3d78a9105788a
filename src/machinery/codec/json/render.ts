import { TextBuilder } from '../../../util/text-builder.ts';
import { isObject, type JsonValue, WrittenNumber } from '../../api/object.ts';

/** How a tree is written on one line. */
export interface Style {
  list: readonly [open: string, close: string];
  map: readonly [open: string, close: string];
  separator: string;
  /** A key with what stands between it and its value. */
  key(name: string): string;
  scalar(value: JsonValue): string;
}

/** Writes a tree with sorted keys. Joining at each level instead would copy the text once per level. */
export function render(root: JsonValue, style: Style): string {
  const out = new TextBuilder();
  const write = (value: JsonValue): void => {
    if (Array.isArray(value)) {
      out.add(style.list[0]);
      for (let i = 0; i < value.length; i++) {
        if (i > 0) out.add(style.separator);
        write(value[i] ?? null);
      }
      out.add(style.list[1]);
    } else if (isObject(value) && !(value instanceof WrittenNumber)) {
      out.add(style.map[0]);
      const keys = Object.keys(value).filter((key) => value[key] !== undefined);
      for (const [i, key] of keys.sort().entries()) {
        if (i > 0) out.add(style.separator);
        out.add(style.key(key));
        write(value[key]!);
      }
      out.add(style.map[1]);
    } else out.add(style.scalar(value));
  };
  write(root);
  return out.toString();
}

/** Go's `%#v` of decoded data, whose maps have keys of type `keyType`. */
export const goSyntaxStyle = (keyType: string): Style => ({
  list: ['[]interface {}{', '}'],
  map: [`map[${keyType}]interface {}{`, '}'],
  separator: ', ',
  key: (name) => `${JSON.stringify(name)}:`,
  scalar: (value) =>
    value === null ? 'interface {}(nil)' : typeof value === 'string' ? JSON.stringify(value) : String(value),
});
