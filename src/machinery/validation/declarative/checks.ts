/** The checks of declarative validation, by upstream's names. */
import { exceedsBytes } from '../../../util/go-strings.ts';
import { repeatedIndexes } from '../../../util/lists.ts';
import { at, int, list, objects, present, size, text } from '../../api/fields.ts';
import type { JsonObject, JsonValue } from '../../api/object.ts';
import { oneOf } from '../../meta/checks.ts';
import { counted } from '../../status/cause-limit.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { FORMATS } from './formats.ts';
import type { Check, Subject } from './rule.ts';
import { itemKey } from './selectors.ts';

/** `form` is the kind of the field's Go type, which decides whether an empty value counts. */
export function isSet(value: JsonValue | undefined, form: string | number | undefined): boolean {
  if (form === 'Pointer') return present(value);
  return form === 'Slice' || form === 'Map' ? size(value) > 0 : Boolean(value);
}

/** A member is a field, or an item such as `conditions[{"type": "Denied"}]`. */
function hasMember(value: JsonValue | undefined, member: string): boolean {
  const bracket = member.indexOf('[');
  if (bracket < 0) return isSet(at(value, member), Array.isArray(at(value, member)) ? 'Slice' : 'Pointer');
  const keys = Object.entries(JSON.parse(member.slice(bracket + 1, -1)) as JsonObject);
  return objects(value).some((item) => keys.every(([key, wanted]) => item[key] === wanted));
}

const union =
  (quantity: 'exactly' | 'at most'): Check =>
  ({ path, value, old }, members) => {
    const [now, before] = [value, old].map((one) => members.filter((name) => hasMember(one, String(name))).join(', '));
    if (present(old) && now === before) return [];
    const all = members.map((member) => `\`${member}\``).join(', ');
    if (now === '') return quantity === 'exactly' ? [causes.invalid(path, '', `must specify one of: ${all}`)] : [];
    return members.includes(now!) ? [] : [causes.invalid(path, `{${now}}`, `must specify ${quantity} one of: ${all}`)];
  };

/** Like `Immutable`, this runs only on a value that has changed. */
const update: Check = ({ path, value, old, isUpdate }, [form, ...constraints]) => {
  const [was, is] = [isSet(old, form), isSet(value, form)];
  const violated: Record<string, string | false> = {
    NoSet: !was && is && 'field cannot be set once created',
    NoUnset: was && !is && 'field cannot be cleared once set',
    NoModify: was && is && 'field cannot be modified once set',
  };
  const details = isUpdate ? constraints.flatMap((constraint) => violated[constraint] || []) : [];
  return details.map((why) => causes.invalid(path, null, why));
};

function maxLength({ path, value }: Subject, max: number): StatusCause[] {
  if (text(value).length <= max || [...text(value)].length <= max) return [];
  const message = `Too long: may not be more than ${max} characters`;
  return [counted({ reason: 'FieldValueTooLong', message, field: path })];
}

const unique: Check = ({ path, value }, keys) => {
  const items = list(value);
  const repeated = repeatedIndexes(items.map((item) => itemKey(item, keys)));
  return [...repeated].map((i) => causes.duplicate(`${path}[${i}]`, items[i]));
};

export const CHECKS: Readonly<Record<string, Check>> = {
  Enum: ({ path, value }, values) => oneOf(value, path, values.map(String)),
  Forbidden: ({ path, value }, [form]) =>
    isSet(value, form) ? [counted({ reason: 'FieldValueForbidden', message: 'Forbidden', field: path })] : [],
  Immutable: ({ path, isUpdate }) => (isUpdate ? [causes.invalid(path, null, 'field is immutable')] : []),
  MaxBytes: ({ path, value }, [max]) => (exceedsBytes(text(value), int(max)) ? [causes.tooLong(path, int(max))] : []),
  MaxItems: ({ path, value }, [max]) => (size(value) > int(max) ? [causes.tooMany(path, size(value), int(max))] : []),
  MaxLength: (subject, [max]) => maxLength(subject, int(max)),
  Minimum: ({ path, value }, [min]) =>
    int(value) < int(min) ? [causes.invalid(path, value ?? 0, `must be greater than or equal to ${min}`)] : [],
  Required: ({ path, value }, [form]) => (isSet(value, form) ? [] : [causes.required(path)]),
  Union: union('exactly'),
  Unique: unique,
  Update: update,
  ZeroOrOneOfUnion: union('at most'),
  ...Object.fromEntries(
    Object.entries(FORMATS).map(([name, format]) => [name, ({ path, value }: Subject) => format(text(value), path)]),
  ),
};
