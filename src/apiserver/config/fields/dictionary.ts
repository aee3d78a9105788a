import * as v from 'valibot';
import { isObject } from '../../../machinery/api/object.ts';

/** As `v.record`, which neither checks nor keeps the keys `constructor`, `prototype` and `__proto__`. */
export const dictionary = <T>(
  key: v.GenericSchema<string>,
  value: v.GenericSchema<unknown, T>,
): v.GenericSchema<unknown, Record<string, T>> =>
  v.pipe(
    v.custom<object>(isObject, 'must be an object'),
    v.transform((object) => new Map<string, unknown>(Object.entries(object))),
    v.map(key, value),
    v.transform((entries) => Object.fromEntries(entries)),
  );
