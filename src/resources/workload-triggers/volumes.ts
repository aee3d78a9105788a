import type { Triggers } from './types.ts';

export const volumeTriggers: Triggers = {};
