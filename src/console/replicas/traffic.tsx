import type { VNode } from 'preact';
import { type Activity, addInterval, INTERVAL_SECONDS } from '../../protocol/services/activity.ts';
import { Tabs } from '../components/tabs.tsx';
import { compact, count, latency } from '../format.ts';
import { param, withParams } from '../route.ts';
import { Chart, type Line } from './chart.tsx';
import { quantile, windowOf } from './series.ts';

const RANGES = [
  { id: '15m', label: '15 minutes', seconds: 900 },
  { id: '1h', label: '1 hour', seconds: 3600 },
];

const perSecond = (value: number): string => `${compact(Number(value.toPrecision(2)))}/s`;

export function Traffic({ activity, time }: { activity: Activity; time: number }): VNode {
  const range = RANGES.find(({ id }) => id === param('range')) ?? RANGES[0]!;
  const intervals = windowOf(activity.intervals, time, range.seconds);
  const total = intervals.reduce(addInterval);
  const times = intervals.map((interval) => interval.time);
  const rate = (
    label: string,
    color: Line['color'],
    field: 'requests' | 'writes' | 'clientErrors' | 'serverErrors',
  ): Line => ({
    label,
    color,
    values: intervals.map((interval) => interval[field] / INTERVAL_SECONDS),
    summary: count(total[field]),
  });
  const percentile = (label: string, color: Line['color'], q: number): Line => {
    const overall = quantile(q, total.latency);
    const values = intervals.map((interval) => quantile(q, interval.latency));
    return { label, color, values, summary: overall === null ? '–' : latency(overall) };
  };
  const tabs = RANGES.map(({ id, label }) => ({ id, label, href: withParams({ range: id }) }));
  return (
    <section class="card" aria-label="Traffic">
      <div class="card-heading">
        <h2>Traffic</h2>
        {total.requests === 0 && (
          <span class="muted">No requests in this time. Any kubectl command shows up here.</span>
        )}
        <div class="end">
          <Tabs label="Time range" style="segments" tabs={tabs} current={range.id} />
        </div>
      </div>
      <div class="charts">
        <Chart
          title="Requests"
          times={times}
          format={perSecond}
          lines={[rate('All', 'blue', 'requests'), rate('Writes', 'violet', 'writes')]}
        />
        <Chart
          title="Errors"
          times={times}
          format={perSecond}
          lines={[rate('Client (4xx)', 'amber', 'clientErrors'), rate('Server (5xx)', 'red', 'serverErrors')]}
        />
        <Chart
          title="Latency"
          times={times}
          format={latency}
          lines={[percentile('p50', 'blue', 0.5), percentile('p99', 'violet', 0.99)]}
        />
      </div>
    </section>
  );
}
