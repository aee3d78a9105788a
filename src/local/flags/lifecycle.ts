import type { FlagGroup } from './group.ts';

export const lifecycleFlags: readonly FlagGroup[] = [];
