import type { Requirement } from '../../protocol/storage/keyspace.ts';
import { spend } from '../../util/work-meter.ts';
import { objectAt, objects, objectsAt, size, texts } from './fields.ts';
import { isObject, type JsonObject, type JsonValue } from './object.ts';

/** Whether labels meet a metav1.LabelSelector: none selects nothing, an empty one everything. */
export function matchesLabelSelector(
  selector: JsonValue | undefined,
  labels: Readonly<Record<string, string>>,
): boolean {
  if (!isObject(selector)) return false;
  const [pairs, expressions] = [objectAt(selector, 'matchLabels'), objectsAt(selector, 'matchExpressions')];
  const keys = Object.keys(pairs);
  spend(10 + 20 * keys.length + 5 * expressions.length);
  for (const key of keys) {
    if (!Object.hasOwn(labels, key) || labels[key] !== pairs[key]) return false;
  }
  return expressions.every(({ key, operator, values }) => {
    spend(size(values));
    const value = typeof key === 'string' && Object.hasOwn(labels, key) ? labels[key] : undefined;
    const listed = value !== undefined && Array.isArray(values) && values.includes(value);
    if (operator === 'In') return listed;
    if (operator === 'NotIn') return !listed;
    return operator === 'Exists' ? value !== undefined : value === undefined;
  });
}

const operators: Record<string, (key: string, values: string[]) => Requirement> = {
  In: (key, values) => ({ op: 'in', key, values }),
  NotIn: (key, values) => ({ op: 'notIn', key, values }),
  Exists: (key) => ({ op: 'exists', key }),
  DoesNotExist: (key) => ({ op: 'notExists', key }),
};

/** The requirements of a LabelSelector; undefined for one that cannot be read. */
export function requirementsOf(selector: JsonObject): Requirement[] | undefined {
  const labels = isObject(selector.matchLabels) ? selector.matchLabels : {};
  const out: Requirement[] = Object.entries(labels).map(([key, value]) => ({ op: 'in', key, values: [String(value)] }));
  const expressions = objects(selector.matchExpressions);
  for (const { key, operator, values } of expressions) {
    const make = typeof operator === 'string' && Object.hasOwn(operators, operator) ? operators[operator] : undefined;
    if (make === undefined || typeof key !== 'string') return undefined;
    out.push(make(key, texts(values)));
  }
  return out;
}
