import type { Triggers } from './types.ts';

export const batchTriggers: Triggers = {};
