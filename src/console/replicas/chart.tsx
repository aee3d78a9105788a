import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import Plot from 'uplot';
import { isDark } from '../environment.ts';
import { clockTime } from '../format.ts';

const HEIGHT = 150;
const FONT = '11px system-ui, sans-serif';

export interface Line {
  label: string;
  /** Names a variable of the style sheet. */
  color: 'blue' | 'violet' | 'amber' | 'red';
  values: (number | null)[];
  /** For the whole time. */
  summary: string;
}

interface Props {
  title: string;
  /** In seconds since 1970. */
  times: number[];
  lines: Line[];
  format: (value: number) => string;
}

/** The points that no line would show. */
function isolatedPoints(plot: Plot, series: number): number[] {
  const values = plot.data[series] as Line['values'];
  return values.flatMap((value, i) => (value !== null && values[i - 1] == null && values[i + 1] == null ? i : []));
}

function optionsOf(
  { lines, format }: Props,
  width: number,
  onCursor: (index: number | undefined) => void,
): Plot.Options {
  const color = (name: string) => (): string => getComputedStyle(document.body).getPropertyValue(`--${name}`);
  const axis = {
    stroke: color('muted'),
    font: FONT,
    ticks: { show: false },
    grid: { stroke: color('line'), width: 1 },
  };
  return {
    width,
    height: HEIGHT,
    padding: [8, 14, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    scales: { y: { range: (_plot, _min, max) => [0, (max || 1) * 1.1] } },
    axes: [
      {
        ...axis,
        size: 26,
        space: 64,
        grid: { show: false },
        values: (_plot, at) => at.map((s) => clockTime(s * 1000).slice(0, 5)),
      },
      { ...axis, size: 52, space: 32, values: (_plot, at) => at.map((value) => (value === 0 ? '0' : format(value))) },
    ],
    series: [
      {},
      ...lines.map((line, i) => ({
        stroke: color(line.color),
        fill: i === 0 ? () => `${color(line.color)()}22` : undefined,
        width: 1.5,
        points: { show: false, size: 5, fill: color(line.color), filter: isolatedPoints },
      })),
    ],
    hooks: { setCursor: [({ cursor }) => onCursor(cursor.idx ?? undefined)] },
  };
}

/** Its legend shows the summaries, or the values under the pointer. */
export function Chart(props: Props): VNode {
  const { title, times, lines, format } = props;
  const element = useRef<HTMLDivElement>(null);
  const plot = useRef<Plot>(undefined);
  const [cursor, setCursor] = useState<number>();
  const dark = isDark.value;
  useEffect(() => {
    const target = element.current!;
    const created = new Plot(optionsOf(props, target.clientWidth, setCursor), undefined, target);
    const observer = new ResizeObserver(() => created.setSize({ width: target.clientWidth, height: HEIGHT }));
    observer.observe(target);
    plot.current = created;
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, []);
  useEffect(() => plot.current?.setData([times, ...lines.map(({ values }) => values)]), [times, lines, dark]);
  const shown = ({ values, summary }: Line): string => {
    const value = cursor === undefined ? undefined : values[cursor];
    return value === undefined ? summary : value === null ? '–' : format(value);
  };
  return (
    <figure class="chart" aria-label={title}>
      <figcaption>
        <h3>{title}</h3>
        {lines.map((line) => (
          <span key={line.label} class={`key ${line.color}`}>
            {line.label} <strong>{shown(line)}</strong>
          </span>
        ))}
      </figcaption>
      <div ref={element} class="plot" role="img" aria-label={`Chart of ${title.toLowerCase()} over time`} />
    </figure>
  );
}
