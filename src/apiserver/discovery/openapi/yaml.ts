/** YAML as gnostic writes it with go-yaml version 3: keys in byte order, four spaces, indented lists, no folding. */

import { isObject, type JsonObject, type JsonValue } from '../../../machinery/api/object.ts';
import { levelsToIndent } from '../../../machinery/codec/json/indentation.ts';
import { jsonText } from '../../../machinery/codec/json/json.ts';
import { doubleQuoted, literal, MAX_SIMPLE_KEY_BYTES, stringStyle } from '../../../machinery/codec/yaml/print.ts';
import { compareText, utf8Length } from '../../../util/go-strings.ts';
import { replaceMany, TextBuilder } from '../../../util/text-builder.ts';

const STEP = 4;

/** The text of gnostic's `Any`. A value whose indentation would outgrow it stays JSON, which is also YAML. */
export function gnosticYaml(value: JsonValue): string {
  if (levelsToIndent(value, 'yaml') !== Infinity) return `${jsonText(value)}\n`;
  if (!isBlock(value)) return `${scalar(value, STEP)}\n`;
  const out = new TextBuilder();
  block(value, 0, '', out);
  return out.toString();
}

const keysOf = (value: JsonValue): string[] =>
  isObject(value) ? Object.keys(value).filter((key) => value[key] !== undefined) : [];

const isBlock = (value: JsonValue): boolean => (Array.isArray(value) ? value : keysOf(value)).length > 0;

/** Appends a value whose first line begins with `lead`, and whose other lines are indented by `indent`. */
function block(value: JsonValue, indent: number, lead: string, out: TextBuilder): void {
  const spaces = ' '.repeat(indent);
  if (!isBlock(value)) out.add(`${lead}${scalar(value, indent)}\n`);
  else if (Array.isArray(value))
    for (const [i, item] of value.entries()) block(item, indent + 2, `${i === 0 ? lead : spaces}- `, out);
  else
    for (const [i, key] of keysOf(value).sort(compareText).entries())
      member(key, (value as JsonObject)[key]!, indent, i === 0 ? lead : spaces, out);
}

function member(key: string, value: JsonValue, indent: number, lead: string, out: TextBuilder): void {
  const inner = STEP * (Math.floor(indent / STEP) + 1);
  const name = text(key, inner, true);
  const isSimple = !key.includes('\n') && utf8Length(key) <= MAX_SIMPLE_KEY_BYTES;
  const start = isSimple ? `${lead}${name}:` : `${lead}? ${name}\n${' '.repeat(indent)}:`;
  block(value, inner, isBlock(value) ? `${start}\n${' '.repeat(inner)}` : `${start} `, out);
}

const scalar = (value: JsonValue, indent: number): string =>
  typeof value === 'string' ? text(value, indent, false) : jsonText(value);

/** Upstream leaves words such as `on` unquoted, so clients that read YAML 1.1 take them for booleans. Here they are quoted. */
function text(value: string, indent: number, isKey: boolean): string {
  switch (stringStyle(value, isKey)) {
    case 'double':
      return doubleQuoted(value, 0, 0, false);
    case 'literal':
      return literal(value, indent, STEP);
    case 'single':
      return `'${replaceMany(value, "'", "''")}'`;
    default:
      return value;
  }
}
