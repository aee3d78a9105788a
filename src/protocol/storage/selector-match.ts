import { ownValue } from '../../util/own.ts';
import type { RecordMeta, Requirement, Selector } from './keyspace.ts';
import { metaOf } from './records.ts';

/** Whether a stored record matches a selector; its value is not looked at. */
export function matches(record: Uint8Array, selector: Selector | undefined): boolean {
  if (selector === undefined || (selector.labels.length === 0 && selector.fields.length === 0)) return true;
  return matchesMeta(metaOf(record), selector);
}

export function matchesMeta(meta: RecordMeta, selector: Selector): boolean {
  return (
    selector.labels.every((requirement) => holds(requirement, ownValue(meta.labels, requirement.key))) &&
    selector.fields.every((requirement) => holds(requirement, ownValue(meta.fields, requirement.key) ?? ''))
  );
}

/** Whether a record passes a list's filter. */
export function passes(
  meta: RecordMeta,
  { selector, term }: { selector?: Selector | undefined; term?: string | undefined },
): boolean {
  return (term === undefined || meta.terms.includes(term)) && (selector === undefined || matchesMeta(meta, selector));
}

/** One requirement against the value of its key, as label selectors of Kubernetes decide it. */
export function holds(requirement: Requirement, value: string | undefined): boolean {
  switch (requirement.op) {
    case 'in':
      return value !== undefined && requirement.values.includes(value);
    case 'notIn':
      return value === undefined || !requirement.values.includes(value);
    case 'exists':
      return value !== undefined;
    case 'notExists':
      return value === undefined;
    case 'gt':
      return isInteger(value) && Number(value) > requirement.value;
    case 'lt':
      return isInteger(value) && Number(value) < requirement.value;
  }
}

function isInteger(value: string | undefined): value is string {
  return value !== undefined && /^[+-]?\d+$/.test(value);
}
