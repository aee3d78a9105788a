import type { Triggers } from './types.ts';

export const nodeTriggers: Triggers = {};
