/** Puts the report of `gunwale cluster check` in the job summary. */
import { appendFileSync } from 'node:fs';
import { type Cluster, runGunwale } from './command.ts';
import { log } from './runner.ts';

/** GitHub drops a summary of more than 1 MiB. */
const MAX_LENGTH = 100_000;

/** It never fails the job, and the cleanup follows in any case. */
export function summarize(folder: string, { name, systemKubeconfig }: Cluster): void {
  const { stdout, stderr } = runGunwale(folder, 'cluster', 'check', name, `--kubeconfig=${systemKubeconfig}`);
  if (stderr) log(`The workloads could not be checked.\n${stderr}`);
  if (!stdout) return;
  log(stdout);
  const text = stdout.length > MAX_LENGTH ? `${stdout.slice(0, MAX_LENGTH)}\nThe step's log has the rest.\n` : stdout;
  // No run of backticks in the text can close this fence.
  const fence = '`'.repeat((text.match(/`+/g) ?? []).reduce((longest, { length }) => Math.max(longest, length + 1), 3));
  const file = process.env.GITHUB_STEP_SUMMARY;
  try {
    if (file) appendFileSync(file, `### Workloads of cluster ${name}\n\n${fence}text\n${text}${fence}\n`);
  } catch (error) {
    log(`The job summary could not be written: ${(error as Error).message}`);
  }
}
