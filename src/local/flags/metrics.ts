import type { FlagGroup } from './group.ts';

export const metricFlags: readonly FlagGroup[] = [];
