import type { FlagGroup } from './group.ts';

export const tlsFlags: readonly FlagGroup[] = [];
