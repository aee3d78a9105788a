import { type FlagGroup, setting } from './group.ts';
import { strings } from './values.ts';

export const metricFlags: readonly FlagGroup[] = [
  setting('disabled-metrics', 'disabledMetrics', { type: strings, help: 'metrics to leave out of /metrics' }),
];
