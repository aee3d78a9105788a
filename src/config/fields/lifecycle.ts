import * as v from 'valibot';

export const lifecycleFields = {
  /** A watch without a timeout ends after one to two times this; 0: never. */
  minRequestTimeoutSeconds: v.optional(v.pipe(v.number(), v.integer(), v.minValue(0)), 1800),
} satisfies v.ObjectEntries;
