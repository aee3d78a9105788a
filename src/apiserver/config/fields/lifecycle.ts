import * as v from 'valibot';
import { nonNegative } from './numbers.ts';

export const lifecycleFields = {
  /** A watch without a timeout ends after one to two times this; 0: never. */
  minRequestTimeoutSeconds: v.optional(nonNegative, 1800),
} satisfies v.ObjectEntries;
