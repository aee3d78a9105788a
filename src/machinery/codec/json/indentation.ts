/** Indentation grows with depth times lines, so a small, deep object could print as hundreds of MiB. */
import { isObject, type JsonValue } from '../../api/object.ts';

/** Column after which YAML folds text. */
export const YAML_WIDTH = 80;
/** A list's frame and items are joined as text, so the first two levels keep their form. */
const FRAME_LEVELS = 2;
/** Spaces that a document may have: some in any case, and more for each value and each character of its text. */
const ALLOWANCE = { document: 64 << 10, value: 32, character: 3 } as const;

/** How many levels of a tree to indent; each value below them goes on one line. */
export function levelsToIndent(root: JsonValue, format: 'json' | 'yaml'): number {
  let spare: number = ALLOWANCE.document;
  let level: JsonValue[] = [root];
  for (let indent = 0; level.length > 0; indent += 2) {
    const next: JsonValue[] = [];
    for (const value of level) {
      spare += ALLOWANCE.value - indent;
      if (typeof value === 'string')
        spare += ALLOWANCE.character * value.length - (format === 'yaml' ? indent * furtherLines(value, indent) : 0);
      else if (Array.isArray(value)) for (const item of value) next.push(item);
      else if (isObject(value))
        for (const key in value) {
          spare += ALLOWANCE.character * key.length;
          next.push(value[key] ?? null);
        }
    }
    level = next;
  }
  return spare >= 0 ? Infinity : FRAME_LEVELS;
}

function furtherLines(text: string, indent: number): number {
  let lines = text.includes(' ') ? Math.floor(text.length / Math.max(2, YAML_WIDTH - indent)) : 0;
  for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) lines++;
  return lines;
}
