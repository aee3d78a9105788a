import type { Triggers } from './types.ts';

export const setTriggers: Triggers = {};
