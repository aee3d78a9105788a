import type * as v from 'valibot';

export const gateFields = {} satisfies v.ObjectEntries;
