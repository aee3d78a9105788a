import type * as v from 'valibot';

export const lifecycleFields = {} satisfies v.ObjectEntries;
