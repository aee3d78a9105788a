import { int } from '../../../machinery/api/fields.ts';
import type { JsonValue } from '../../../machinery/api/object.ts';

/** A count, or a percentage of the total. Not rounded. */
export const scaledValue = (value: JsonValue | undefined, total: number): number =>
  typeof value === 'string' ? (Number.parseInt(value, 10) * total) / 100 : int(value);
