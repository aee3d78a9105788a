import type { Triggers } from './types.ts';

export const schedulerTriggers: Triggers = {};
