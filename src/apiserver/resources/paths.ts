import { atPath, present } from '../../machinery/api/fields.ts';
import { deepCopy, isObject, type JsonObject, type JsonValue } from '../../machinery/api/object.ts';

/** A path of the strategy tables: keys separated by dots, `[]` after a key for each element of its list or map. */
export type TablePath = readonly { key: string; each: boolean }[];

/** Parses `spec.containers[].image`. */
export function tablePath(text: string): TablePath {
  return text
    .split('.')
    .map((part) => (part.endsWith('[]') ? { key: part.slice(0, -2), each: true } : { key: part, each: false }));
}

function visit(
  object: JsonObject,
  path: TablePath,
  at: number,
  change: (parent: JsonObject, key: string) => void,
): void {
  const step = path[at]!;
  if (at === path.length - 1) {
    change(object, step.key);
    return;
  }
  const next = object[step.key];
  if (!step.each) {
    if (isObject(next)) visit(next, path, at + 1, change);
  } else if (Array.isArray(next) || isObject(next)) {
    for (const element of Array.isArray(next) ? next : Object.values(next))
      if (isObject(element)) visit(element, path, at + 1, change);
  }
}

/** Removes what a path leads to, in place; a container's lifecycle goes when nothing else was in it. */
export function removePath(object: JsonObject, path: TablePath): void {
  const last = path.at(-1)!.key;
  if (path.at(-2)?.key !== 'lifecycle') {
    visit(object, path, 0, (parent) => {
      delete parent[last];
    });
    return;
  }
  visit(object, path.slice(0, -1), 0, (container, key) => {
    const lifecycle = container[key];
    if (!isObject(lifecycle) || !Object.hasOwn(lifecycle, last)) return;
    delete lifecycle[last];
    if (Object.keys(lifecycle).length === 0) delete container[key];
  });
}

/** Whether a path leads to any value. */
export function hasPath(object: JsonObject, path: TablePath): boolean {
  let found = false;
  visit(object, path, 0, (parent, key) => {
    found ||= present(parent[key]);
  });
  return found;
}

/** Sets what a path leads to where its parents exist, in place. */
export function setPath(object: JsonObject, path: TablePath, value: JsonValue): void {
  visit(object, path, 0, (parent, key) => {
    parent[key] = value;
  });
}

/** Makes the value at a path that of `old`, absent when it is absent there, in place. */
export function keepPath(object: JsonObject, old: JsonObject, path: TablePath): void {
  const keys = path.map(({ key }) => key);
  const kept = atPath(old, keys);
  let parent = object;
  for (const { key } of path.slice(0, -1)) {
    const next = parent[key];
    if (!isObject(next)) {
      if (kept === undefined) return;
      parent[key] = {};
    }
    parent = parent[key] as JsonObject;
  }
  const { key } = path.at(-1)!;
  if (kept === undefined) delete parent[key];
  else parent[key] = deepCopy(kept);
}
