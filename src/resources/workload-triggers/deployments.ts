import type { Triggers } from './types.ts';

export const deploymentTriggers: Triggers = {};
