/** Puts the report of `gunwale cluster check` in the job summary. */
import { appendFileSync } from 'node:fs';
import { type Cluster, runGunwale } from './command.ts';
import { log } from './runner.ts';

/** GitHub drops a summary of more than 1 MiB. */
const MAX_LENGTH = 100_000;
/** A line of the report. None of these characters ends a code span or a link, and any other line stays in the fence. */
const URL_LINE =
  /(?<=^|\n)(?:Ingress |(HTTPRoute |Gateway ))([a-z0-9./*() -]{1,600}): (https:\/\/[a-z0-9.:-]{1,300}\/)\n/g;
const SIMULATED_LINE = /(?<=^|\n)Simulated: .*\n/;
const MAX_URLS = 200;
const REST = "The step's log has the rest.\n";

function verdictOf(name: string, status: number | null, report: string): string {
  const hasFailed = report
    .split('\n')
    .some((line) => line.startsWith('Not ready: ') && !line.endsWith(', still starting)'));
  const verdict = status === 0 ? 'has passed the check' : hasFailed ? 'has failed the check' : 'is still starting';
  const note = SIMULATED_LINE.test(report) ? ' No container runs on its simulated nodes, and their URLs give 503.' : '';
  return `**Cluster ${name} ${verdict}.**${note}\n`;
}

function urlsOf(name: string, report: string): string {
  const items = [...report.matchAll(URL_LINE)].map(([, kind = '', label, url]) => `- \`${kind}${label}\`: <${url}>\n`);
  if (items.length === 0) return '';
  const rest = items.length > MAX_URLS ? `\n${REST}` : '';
  return `### URLs of cluster ${name}\n\n${items.slice(0, MAX_URLS).join('')}${rest}`;
}

function problemsOf(name: string, report: string): string {
  const all = report.replace(URL_LINE, '').replace(SIMULATED_LINE, '');
  if (all === '') return '';
  const text = all.length > MAX_LENGTH ? `${all.slice(0, MAX_LENGTH)}\n${REST}` : all;
  // No run of backticks in the text can close this fence.
  const fence = '`'.repeat((text.match(/`+/g) ?? []).reduce((longest, { length }) => Math.max(longest, length + 1), 3));
  return `### Workloads of cluster ${name}\n\n${fence}text\n${text}${fence}\n`;
}

/** It never fails the job, and the cleanup follows in any case. */
export function summarize(folder: string, { name, systemKubeconfig }: Cluster): void {
  const { status, stdout, stderr } = runGunwale(folder, 'cluster', 'check', name, `--kubeconfig=${systemKubeconfig}`);
  if (!stdout && status !== 0) log(`The workloads could not be checked.\n${stderr}`);
  if (!stdout) return;
  log(stdout + stderr);
  const file = process.env.GITHUB_STEP_SUMMARY;
  try {
    if (file)
      appendFileSync(
        file,
        [verdictOf(name, status, stdout), urlsOf(name, stdout), problemsOf(name, stdout)].filter(Boolean).join('\n'),
      );
  } catch (error) {
    log(`The job summary could not be written: ${(error as Error).message}`);
  }
}
