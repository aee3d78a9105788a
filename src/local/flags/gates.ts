import type { FlagGroup } from './group.ts';

export const gateFlags: readonly FlagGroup[] = [];
