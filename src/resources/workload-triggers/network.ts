import type { Triggers } from './types.ts';

export const networkTriggers: Triggers = {};
