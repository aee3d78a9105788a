import type { FlagGroup } from './group.ts';

export const keyFlags: readonly FlagGroup[] = [];
