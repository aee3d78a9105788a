import { isObject, sortKeysDeep } from './json.ts';

/** JSON with one entry per line down to `depth` levels, so that a diff shows which entries changed. */
export function format(value: unknown, depth: number, { spaced = false } = {}): string {
  const [colon, comma] = spaced ? [': ', ', '] : [':', ','];
  const write = (node: unknown, level: number): string => {
    const isList = Array.isArray(node);
    if (!isObject(node) && !(isList && node.some((item) => typeof item === 'object'))) return JSON.stringify(node);
    const [open, close] = isList ? '[]' : '{}';
    const entries = Object.entries(node)
      .filter(([, item]) => item !== undefined)
      .map(([key, item]) => (isList ? '' : JSON.stringify(key) + colon) + write(item, level + 1));
    if (level >= depth || entries.length === 0) return open + entries.join(comma) + close;
    const indent = ' '.repeat(level);
    return `${open}\n${entries.map((entry) => `${indent} ${entry}`).join(',\n')}\n${indent}${close}`;
  };
  return `${write(value, 0)}\n`;
}

/** For a table in which the order of keys has no meaning. */
export const formatSorted = (value: unknown, depth: number): string => format(sortKeysDeep(value), depth);

const CHANGES_LINE_LENGTH = 200;

/** Changes by release, with each added member and each short edit on a line of its own. */
export function formatChanges(changes: unknown): string {
  const write = (node: unknown, indent: string): string => {
    const compact = JSON.stringify(node);
    if (!isObject(node) || compact.length <= CHANGES_LINE_LENGTH) return compact;
    const members = Object.entries(node)
      .filter(([, item]) => item !== undefined)
      .map(([key, item]) => `${indent} ${JSON.stringify(key)}:${write(item, `${indent} `)}`);
    return `{\n${members.join(',\n')}\n${indent}}`;
  };
  return `${write(changes, '')}\n`;
}
