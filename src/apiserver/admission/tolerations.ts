import { deepEqual, flatKey, type JsonObject } from '../../machinery/api/object.ts';
import { repeatedIndexes } from '../../util/lists.ts';

/** Whether a toleration tolerates all that another one does. */
export function covers(wide: JsonObject, narrow: JsonObject): boolean {
  if (deepEqual(wide, narrow)) return true;
  if (wide.key !== narrow.key && (wide.key || wide.operator !== 'Exists')) return false;
  if (wide.effect && wide.effect !== narrow.effect) return false;
  if (wide.effect === 'NoExecute' && wide.tolerationSeconds !== undefined) {
    const seconds = narrow.tolerationSeconds;
    if (seconds === undefined || Number(seconds) > Number(wide.tolerationSeconds)) return false;
  }
  if (wide.operator === 'Exists') return true;
  return (wide.operator || 'Equal') === 'Equal' && narrow.operator === 'Equal' && narrow.value === wide.value;
}

/** Tolerations of two lists without those that another one covers. */
export function mergeTolerations(all: JsonObject[]): JsonObject[] {
  const index = new TolerationIndex(all);
  const again = repeatedIndexes(all.map(flatKey));
  return all.filter((one, i) => !again.has(i) && index.covering(one).every((wide) => deepEqual(wide, one)));
}

const secondsOf = ({ tolerationSeconds }: JsonObject): number => Number(tolerationSeconds ?? Infinity);

const groupOf = (key: unknown, effect: unknown, operator: unknown, value: unknown): string =>
  JSON.stringify([key || '', effect || '', operator === 'Exists' ? [] : [operator || '', value]]);

/** Finds the tolerations that cover another without comparing it with each. */
export class TolerationIndex {
  /** Of those that differ only in their seconds, the longest covers all that the others do. */
  readonly #widest = new Map<string, JsonObject>();
  readonly #all: ReadonlySet<string>;

  constructor(tolerations: readonly JsonObject[]) {
    this.#all = new Set(tolerations.map(flatKey));
    for (const one of tolerations) {
      const group = groupOf(one.key, one.effect, one.operator, one.value);
      const known = this.#widest.get(group);
      if (known === undefined || secondsOf(one) > secondsOf(known)) this.#widest.set(group, one);
    }
  }

  covering(narrow: JsonObject): JsonObject[] {
    const groups = [narrow.effect, ''].flatMap((effect) => [
      groupOf('', effect, 'Exists', ''),
      ...['Exists', 'Equal', ''].map((operator) => groupOf(narrow.key, effect, operator, narrow.value)),
    ]);
    return groups
      .map((group) => this.#widest.get(group))
      .filter((wide) => wide !== undefined)
      .filter((wide) => covers(wide, narrow));
  }

  covers(narrow: JsonObject): boolean {
    return this.#all.has(flatKey(narrow)) || this.covering(narrow).length > 0;
  }
}
