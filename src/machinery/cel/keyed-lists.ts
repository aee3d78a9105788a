/** Lists of `x-kubernetes-list-type` set or map, whose equality ignores order and whose sum merges items. */
import { allocate, spend, temporary } from '../../util/work-meter.ts';
import { isOn } from '../api/features.ts';
import { escapeName } from './declarations.ts';
import {
  ArrayList,
  CelList,
  CelMap,
  Duration,
  equal,
  Fault,
  Incomparable,
  plainText,
  Timestamp,
  typeName,
  type Value,
} from './values.ts';

const isFixed = (): boolean => isOn('CelKeyedListFixes');

/** A text that only equal scalars of one type share. */
function scalarKey(value: Value): string {
  const length = typeof value === 'string' || value instanceof Uint8Array ? value.length : 0;
  spend(30 + (typeof value === 'string' ? length >> 2 : 4 * length));
  allocate(100 + 2 * length);
  const isTime = value instanceof Timestamp || value instanceof Duration;
  return `${typeName(value)} ${isTime ? value.nanos : plainText(value)}`;
}

/** Go's type of a value that cannot be the key of a Go map. */
function unhashableType(value: Value): string | undefined {
  if (value instanceof CelList) return value instanceof ArrayList ? '[]ref.Val' : '[]interface {}';
  if (value instanceof CelMap) return 'map[string]interface {}';
  return value instanceof Uint8Array ? '[]uint8' : undefined;
}

function setKey(item: Value): string {
  const type = unhashableType(item);
  if (type === undefined) return scalarKey(item);
  if (!isFixed()) throw new Fault(`internal error: runtime error: hash of unhashable type ${type}`);
  if (item instanceof Uint8Array) return scalarKey(item);
  throw new Incomparable('listSet operations are only supported on lists of scalar values');
}

abstract class KeyedList extends CelList {
  protected readonly items: CelList;

  constructor(items: CelList) {
    super();
    this.items = items;
  }

  get size(): number {
    return this.items.size;
  }

  at(index: number): Value {
    return this.items.at(index);
  }
}

export class SetList extends KeyedList {
  readonly #unconverted: CelList;

  /** `unconverted` has the same items without their schema, which is how releases without the fixes look them up. */
  constructor(items: CelList, unconverted: CelList) {
    super(items);
    this.#unconverted = isFixed() ? items : unconverted;
  }

  #keys(): Set<string> {
    return new Set(this.#unconverted.toArray().map(setKey));
  }

  override equals(other: CelList): boolean {
    return temporary(() => {
      const [keys, seen] = [this.#keys(), new Set<string>()];
      for (const item of other) {
        const key = setKey(item);
        if (!keys.has(key)) return false;
        seen.add(key);
      }
      return !isFixed() || seen.size === keys.size;
    });
  }

  override concat(other: CelList): CelList {
    const [keys, added] = [this.#keys(), new ArrayList([])];
    for (const item of other) if (keys.size < keys.add(setKey(item)).size) added.push(item);
    const withAdded = (list: CelList) => new ArrayList(list.toArray().concat(added.items));
    return new SetList(withAdded(this.items), withAdded(this.#unconverted));
  }
}

export class MapList extends KeyedList {
  readonly #keyFields: readonly string[];
  readonly #isSum: boolean;

  constructor(items: CelList, keyFields: readonly string[], isSum = false) {
    super(items);
    this.#keyFields = keyFields;
    this.#isSum = isSum;
  }

  /** Returns the function that gives an item's key. Only fixed sums see key fields whose names need escaping. */
  #keyReader(inSum: boolean): (item: Value) => string {
    spend(30 * this.#keyFields.length);
    const seesAll = inSum && isFixed();
    const names = this.#keyFields.flatMap((field) => {
      const name = escapeName(field) ?? field;
      return seesAll || name === field ? [name] : [];
    });
    return (item) => {
      allocate(100);
      const values = names.map((name) => (item instanceof CelMap ? item.get(name) : undefined) ?? null);
      return JSON.stringify(values.map(scalarKey));
    };
  }

  override equals(other: CelList): boolean {
    return temporary(() => {
      const keyOf = this.#keyReader(this.#isSum);
      const byKey = new Map(this.toArray().map((item) => [keyOf(item), item]));
      const seen = new Set<string>();
      for (const item of other) {
        const key = keyOf(item);
        const own = byKey.get(key);
        if (own === undefined || !equal(own, item)) return false;
        seen.add(key);
      }
      return !isFixed() || seen.size === byKey.size;
    });
  }

  /** Items of `other` replace those of this list with the same key, but not each other. */
  override concat(other: CelList): CelList {
    const keyOf = this.#keyReader(true);
    const sum = new ArrayList(this.toArray());
    const positions = new Map(sum.items.map((item, i) => [keyOf(item), i]));
    for (const item of other) {
      const at = positions.get(keyOf(item));
      if (at === undefined) sum.push(item);
      else sum.items[at] = item;
    }
    return new MapList(sum, this.#keyFields, true);
  }
}
