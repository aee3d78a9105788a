/** The parts of a value that nested rules apply to. An update skips the parts that it does not change. */
import { firstByKey } from '../../../util/lists.ts';
import { at, list, mapOf, present, size, text } from '../../api/fields.ts';
import { deepEqual, type JsonValue } from '../../api/object.ts';
import type { Rule, Subject } from './rule.ts';

type Args = NonNullable<Rule['args']>;
type Selector = (subject: Subject, args: Args) => Subject[];

/** Without keys, the item is its own key. */
export const itemKey = (item: JsonValue, keys: Args): string =>
  JSON.stringify(keys.length === 0 ? item : keys.map((key) => at(item, String(key)) ?? null));

const isEmpty = (value: JsonValue | undefined): boolean =>
  !present(value) || (Array.isArray(value) && size(value) === 0);
const isUnchanged = ({ value, old }: Subject): boolean => deepEqual(value, old) || (isEmpty(value) && isEmpty(old));

const child = ({ path, value, old, isUpdate }: Subject, name: string): Subject => ({
  path: path === '' ? name : `${path}.${name}`,
  value: at(value, name),
  old: at(old, name),
  isUpdate,
});

/** The first of the fields, unless the old value has them all the same. */
function changedField(subject: Subject, ...names: Args): Subject[] {
  const fields = names.map((name) => child(subject, String(name)));
  return present(subject.old) && fields.every(isUnchanged) ? [] : fields.slice(0, 1);
}

const inCase =
  (isListed: boolean): Selector =>
  (subject, [name = '', discriminator = '', ...values]) =>
    values.includes(text(at(subject.value, String(discriminator)))) === isListed
      ? changedField(subject, name, discriminator)
      : [];

const keyedItems: Selector = ({ path, value, old, isUpdate }, keys) => {
  const before = firstByKey(list(old), (item) => itemKey(item, keys));
  return list(value)
    .map((item, i) => ({ path: `${path}[${i}]`, value: item, old: before.get(itemKey(item, keys)), isUpdate }))
    .filter((item) => !isUnchanged(item));
};

export const SELECTORS: Readonly<Record<string, Selector>> = {
  Case: inCase(true),
  OtherCase: inCase(false),
  Field: (subject, args) => changedField(subject, ...args),
  Items: ({ path, value, isUpdate }) =>
    list(value).map((item, i) => ({ path: `${path}[${i}]`, value: item, isUpdate })),
  KeyedItems: keyedItems,
  Keys: ({ path, value, old, isUpdate }) =>
    Object.keys(mapOf(value))
      .filter((key) => !present(at(old, key)))
      .map((key) => ({ path, value: key, isUpdate })),
  Values: ({ path, value, old, isUpdate }) =>
    Object.entries(mapOf(value))
      .map(([key, item]) => ({ path: `${path}[${key}]`, value: item, old: at(old, key), isUpdate }))
      .filter((item) => !isUnchanged(item)),
};
