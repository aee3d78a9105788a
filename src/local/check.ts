/** The report of `gunwale run` and `gunwale cluster check`. */

import { setTimeout as sleep } from 'node:timers/promises';
import { lineOf } from '../apiserver/resources/pod-warnings.ts';
import { NO_ADDRESS } from '../management/check/ingresses.ts';
import type { Get } from '../management/check/read.ts';
import { labelOf, type Report, readIngressReport, readReport } from '../management/check/report.ts';
import { oneLine } from './terminal.ts';

const POLL_MS = 250;
/** How long a report must stay the same: longer if a problem has no cause yet, and so may only be starting. */
const QUIET_MS = { explained: 1_500, unexplained: 5_000 };
const MAX_WAIT_MS = 60_000;

export type Scope = 'all' | 'ingresses';

const isExplained = ({ notReady, warnings }: Report): boolean =>
  notReady.every(({ causes }) => causes.length > 0) && warnings.every(({ message }) => message !== NO_ADDRESS.message);

/** A command may end before the controllers have caught up with it. Once `hurry` is aborted, the last report counts. */
export async function settledReport(get: Get, scope: Scope, hurry?: AbortSignal): Promise<Report> {
  const startedAt = performance.now();
  for (let [last, changedAt] = ['', startedAt]; ; ) {
    const readAt = performance.now();
    const report = await (scope === 'all' ? readReport : readIngressReport)(get);
    const [text, now] = [formatReport(report), performance.now()];
    if (text !== last) [last, changedAt] = [text, now];
    const quiet = isExplained(report) ? QUIET_MS.explained : QUIET_MS.unexplained;
    const isWell = report.notReady.length + report.warnings.length === 0;
    if (isWell || hurry?.aborted || now - changedAt >= quiet || now - startedAt >= MAX_WAIT_MS) return report;
    await sleep(Math.max(POLL_MS, now - readAt));
  }
}

/** A GitHub runner obeys a line that begins with `::`, even after spaces, or that has `##[` anywhere. */
const withoutCommands = (line: string): string =>
  line.replace(/^(\s*):(?=:)/, '$1\\u003a').replaceAll('##[', '##\\u005b');

/** Empty if all is well and no Ingress is served. The action's summary finds the lines of Ingresses by their form. */
export function formatReport({ notReady, warnings, ingresses }: Report): string {
  const lines = [
    ...notReady.flatMap((one) => [
      `Not ready: ${labelOf(one)} (${one.status})`,
      ...one.causes.map((cause) => `  ${cause}`),
    ]),
    ...[...Map.groupBy(warnings, labelOf)].flatMap(([label, all]) => [
      `Warning: ${label}`,
      ...all.map((one) => `  ${lineOf(one)}`),
    ]),
    ...ingresses.map(({ namespace, name, host, url }) => `Ingress ${namespace}/${name}${host && ` (${host})`}: ${url}`),
  ];
  return lines.map((line) => `${withoutCommands(oneLine(line))}\n`).join('');
}
