import type * as v from 'valibot';

export const metricFields = {} satisfies v.ObjectEntries;
