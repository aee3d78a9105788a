import { gateFlags } from './gates.ts';
import type { Flag, FlagGroup } from './group.ts';
import { keyFlags } from './keys.ts';
import { lifecycleFlags } from './lifecycle.ts';
import { metricFlags } from './metrics.ts';
import { networkFlags } from './network.ts';

export const groups: readonly FlagGroup[] = [
  ...keyFlags,
  ...networkFlags,
  ...gateFlags,
  ...metricFlags,
  ...lifecycleFlags,
];

export const flagTable: ReadonlyMap<string, Flag> = new Map(groups.flatMap(({ flags }) => Object.entries(flags)));
