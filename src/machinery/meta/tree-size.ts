import { spend } from '../../util/work-meter.ts';
import { deepEqual, isObject, type JsonValue } from '../api/object.ts';

export interface TreeSize {
  values: number;
  /** About the length of its JSON. */
  bytes: number;
}

export function treeSize(root: JsonValue | undefined): TreeSize {
  const size: TreeSize = { values: 0, bytes: 0 };
  const visit = (value: JsonValue | undefined): void => {
    size.values++;
    size.bytes += typeof value === 'string' ? value.length + 3 : 2;
    if (Array.isArray(value)) for (const item of value) visit(item);
    else if (isObject(value)) {
      for (const key of Object.keys(value)) {
        size.bytes += key.length + 3;
        visit(value[key]);
      }
    }
  };
  visit(root);
  return size;
}

/** Counts a pass over a tree on the work meter. */
export function spendOnTree(tree: JsonValue | undefined, stepsPerValue: number, stepsPerByte = 1 / 32): TreeSize {
  const size = treeSize(tree);
  spend(size.values * stepsPerValue + Math.floor(size.bytes * stepsPerByte));
  return size;
}

/** `deepEqual`, counted on the work meter. */
export function meteredEqual(a: JsonValue | undefined, b: JsonValue | undefined): boolean {
  if (a === b) return true;
  spendOnTree(a, 25);
  spendOnTree(b, 25);
  return deepEqual(a, b);
}
