/** Small displays of one value. */
import type { ComponentChildren, VNode } from 'preact';
import { now } from '../environment.ts';
import { span } from '../format.ts';

export type Tone = 'good' | 'info' | 'warn' | 'bad' | 'plain';

export function Badge({ tone, children }: { tone: Tone; children: ComponentChildren }): VNode {
  return <span class={`badge ${tone}`}>{children}</span>;
}

function Time({ time, text }: { time: string; text: string }): VNode {
  return (
    <time dateTime={time} title={time}>
      {text}
    </time>
  );
}

export function Age({ time }: { time: string | null | undefined }): VNode | null {
  return time ? <Time time={time} text={span(now.value - Date.parse(time))} /> : null;
}

export function Expiry({ time }: { time: string | undefined }): VNode {
  if (time === undefined) return <span class="muted">Never</span>;
  const left = Date.parse(time) - now.value;
  return (
    <span class={left < 900_000 ? 'soon' : undefined}>
      <Time time={time} text={left > 0 ? `in ${span(left)}` : 'Expired'} />
    </span>
  );
}

export function Meter({ label, value, max, tone }: { label: string; value: number; max: number; tone: Tone }): VNode {
  return <progress class={tone} aria-label={label} value={value} max={max || 1} />;
}

/** What the scheduler adds to every message, and a reader can rarely act on. */
const PREEMPTION = / (?:no new claims to deallocate, )?preemption: 0\/.*/s;

export const Causes = ({ lines }: { lines: readonly string[] }): VNode => (
  <>
    {lines.map((line) => (
      <p key={line} class="cause" title={line}>
        {line.replace(PREEMPTION, '')}
      </p>
    ))}
  </>
);
