import { type FlagGroup, flagGroup, ignored, refused, setting } from './group.ts';
import { file, string, strings } from './values.ts';

const RELABEL = "the number of label sets is capped; filter labels with Prometheus's metric_relabel_configs";

export const metricFlags: readonly FlagGroup[] = [
  setting('disabled-metrics', 'disabledMetrics', { type: strings, help: 'metrics to leave out of /metrics' }),
  flagGroup({
    'show-hidden-metrics-for-version': ignored(string('VERSION'), 'no metric is hidden'),
    'allow-metric-labels': refused(string(), RELABEL),
    'allow-metric-labels-manifest': refused(file, RELABEL),
  }),
];
