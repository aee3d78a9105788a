import * as v from 'valibot';

export const positive = v.pipe(v.number(), v.integer(), v.minValue(1));
export const nonNegative = v.pipe(v.number(), v.integer(), v.minValue(0));
