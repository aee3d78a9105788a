/** The report of `gunwale run` and `gunwale cluster check`. */

import { setTimeout as sleep } from 'node:timers/promises';
import { lineOf } from '../apiserver/resources/pod-warnings.ts';
import { Clock, labelOf } from '../management/check/findings.ts';
import { NO_ADDRESS } from '../management/check/ingresses.ts';
import { NO_BALANCER } from '../management/check/network-warnings.ts';
import type { Get } from '../management/check/read.ts';
import {
  type Entry,
  type Report,
  readIngressReport,
  readReport,
  SIMULATED,
  warningsToShow,
} from '../management/check/report.ts';
import { oneLine } from './terminal.ts';

/** The pause grows with the wait. */
const POLL_MS = { min: 250, max: 2_000 };
/** How long a report must stay the same: longer if something in it may only be starting. */
const QUIET_MS = { explained: 1_500, unexplained: 5_000 };
const DEFAULT_WAIT_MS = 60_000;

export type Scope = 'all' | 'ingresses';

export interface Patience {
  namespace?: string;
  timeoutMs?: number;
  /** Waits for what is starting, also while nothing changes. */
  awaitsVerdict?: boolean;
  /** Called once, when the wait has become noticeable. */
  onWait?(report: Report): void;
  /** Once it is aborted, the last report counts. */
  hurry?: AbortSignal;
}

const mayBeStarting = ({ notReady, warnings }: Report): boolean =>
  notReady.some(({ starting }) => starting) ||
  warnings.some(({ message }) => message === NO_ADDRESS.message || message === NO_BALANCER.message);

/** Nothing has failed, but something still can before the timeout. */
const isOpen = ({ notReady, waiting }: Report, { next, now }: Clock, leftMs: number): boolean =>
  notReady.every(({ starting }) => starting) && (notReady.length > 0 || (waiting !== undefined && next - now < leftMs));

/** A command may end before the controllers have caught up with it. */
export async function settledReport(get: Get, scope: Scope, patience: Patience = {}): Promise<Report> {
  const { namespace = '', timeoutMs = DEFAULT_WAIT_MS, awaitsVerdict, hurry } = patience;
  const [startedAt, passed] = [performance.now(), new Map<string, string>()];
  for (let [last, changedAt, { onWait }] = ['', startedAt, patience]; ;) {
    const [readAt, clock] = [performance.now(), new Clock(Date.now())];
    const report = await (scope === 'all' ? readReport : readIngressReport)(get, { namespace, clock, passed });
    const [text, now] = [formatReport(report), performance.now()];
    if (text !== last) [last, changedAt] = [text, now];
    const [waitedMs, quiet] = [now - startedAt, mayBeStarting(report) ? QUIET_MS.unexplained : QUIET_MS.explained];
    const isWell = report.notReady.length + report.warnings.length === 0 && report.waiting === undefined;
    const goesOn = now - changedAt < quiet || (awaitsVerdict && isOpen(report, clock, timeoutMs - waitedMs));
    if (isWell || !goesOn || hurry?.aborted || waitedMs >= timeoutMs) return report;
    if (waitedMs > QUIET_MS.unexplained) onWait = void onWait?.(report);
    const pause = Math.max(POLL_MS.min, Math.min(POLL_MS.max, waitedMs / 10), now - readAt);
    await sleep(Math.min(pause, timeoutMs - waitedMs));
  }
}

/** A GitHub runner obeys a line that begins with `::`, even after spaces, or that has `##[` anywhere. */
const withoutCommands = (line: string): string =>
  line.replace(/^(\s*):(?=:)/, '$1\\u003a').replaceAll('##[', '##\\u005b');

const linesOf = (title: string, one: Entry, remark = ''): string[] => [
  `${title}: ${labelOf(one)} (${one.status}${remark})`,
  ...one.causes.map((cause) => `  ${cause}`),
];

/** Empty if all is well on real nodes and nothing has a URL. The action's summary finds some lines by their form. */
export function formatReport(report: Report): string {
  const { notReady, waiting = [], ingresses, simulated } = report;
  const lines = [
    ...notReady.flatMap((one) => linesOf('Not ready', one, one.starting && ', still starting')),
    ...waiting.flatMap((one) => linesOf('Waiting', one)),
    ...[...warningsToShow(report)].flatMap(([label, all]) => [
      `Warning: ${label}`,
      ...all.map((one) => `  ${lineOf(one)}`),
    ]),
    ...ingresses.map((one) => `${labelOf(one)}${one.host && ` (${one.host})`}: ${one.url}`),
    ...(simulated ? [`Simulated: ${SIMULATED}`] : []),
  ];
  return lines.map((line) => `${withoutCommands(oneLine(line))}\n`).join('');
}
