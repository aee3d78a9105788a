/** Finds the stored settings that a write would drop. */
import { at, size } from '../../machinery/api/fields.ts';
import { isObject, type JsonValue } from '../../machinery/api/object.ts';
import { shellWord } from '../../util/shell.ts';

const isEmpty = (value: JsonValue | undefined): boolean =>
  value === undefined || value === null || value === '' || (typeof value === 'object' && size(value) === 0);

/** The paths that have a value in `before` and none in `after`. A list counts as one value. */
export function droppedPaths(before: object | undefined, after: object | undefined, prefix = ''): string[] {
  return Object.entries(before ?? {}).flatMap(([name, value]: [string, JsonValue]) => {
    const next = at(after as JsonValue, name);
    if (isEmpty(value)) return [];
    if (isEmpty(next)) return [prefix + name];
    return isObject(value) && isObject(next) ? droppedPaths(value, next, `${prefix}${name}.`) : [];
  });
}

/** Names no setting's value, which may hold a token. The flags are those that `/flagz` shows, and bring the settings back. */
export function droppedSettingsWarning(
  cluster: string,
  dropped: readonly string[],
  flags: Record<string, string> = {},
): string | undefined {
  if (dropped.length === 0) return undefined;
  const words = Object.entries(flags).map(([name, value]) => shellWord(`--${name}=${value}`));
  const origin = words.length > 0 ? ` Its flags so far: ${words.join(' ')}` : '';
  return `this undoes stored settings of cluster ${cluster}: ${dropped.join(', ')}.${origin}`;
}
