import type { FlagGroup } from './group.ts';

export const networkFlags: readonly FlagGroup[] = [];
