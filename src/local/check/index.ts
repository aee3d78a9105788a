/** The report of `gunwale run` and `gunwale cluster check`. */

import { setTimeout as sleep } from 'node:timers/promises';
import { lineOf } from '../../apiserver/resources/pod-warnings.ts';
import { oneLine } from '../terminal.ts';
import type { Get } from './read.ts';
import { type Report, readReport, type Subject } from './report.ts';

const POLL_MS = 250;
/** How long a report must stay the same: longer if a workload has no cause yet, and so may only be starting. */
const QUIET_MS = { explained: 1_500, unexplained: 5_000 };
const MAX_WAIT_MS = 60_000;

/** A command may end before the controllers have caught up with it. Once `hurry` is aborted, the last report counts. */
export async function settledReport(get: Get, hurry?: AbortSignal): Promise<Report> {
  const startedAt = performance.now();
  for (let [last, changedAt] = ['', startedAt]; ; ) {
    const readAt = performance.now();
    const report = await readReport(get);
    const [text, now] = [formatReport(report), performance.now()];
    if (text !== last) [last, changedAt] = [text, now];
    const quiet = report.notReady.every(({ causes }) => causes.length > 0) ? QUIET_MS.explained : QUIET_MS.unexplained;
    if (text === '' || hurry?.aborted || now - changedAt >= quiet || now - startedAt >= MAX_WAIT_MS) return report;
    await sleep(Math.max(POLL_MS, now - readAt));
  }
}

const labelOf = ({ kind, namespace, name }: Subject): string => `${kind} ${namespace}/${name}`;

/** Empty if all is well. */
export function formatReport({ notReady, warnings }: Report): string {
  const lines = [
    ...notReady.flatMap((one) => [
      `Not ready: ${labelOf(one)} (${one.status})`,
      ...one.causes.map((cause) => `  ${cause}`),
    ]),
    ...[...Map.groupBy(warnings, labelOf)].flatMap(([label, all]) => [
      `Warning: ${label}`,
      ...all.map((one) => `  ${lineOf(one)}`),
    ]),
  ];
  return lines.map((line) => `${oneLine(line)}\n`).join('');
}
