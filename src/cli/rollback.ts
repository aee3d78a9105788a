/** `gunwale rollback check`: whether an earlier release of Gunwale can take over what the deployment stores. */
import type { Command } from 'commander';
import { ROLLBACK_PATH, type RollbackIssue, type RollbackPage } from '../apiserver/tenants/rollback.ts';
import { oneLine } from '../local/terminal.ts';
import { UsageError } from '../local/usage.ts';
import { type Client, hasStatus } from './shared/client.ts';
import { managementCommand, systemClient } from './shared/management.ts';
import { type OutputFlags, outputOption, printAs } from './shared/output.ts';
import { clusterUrl, type TargetFlags } from './shared/target.ts';

/** A page waits for its slowest cluster, which may have no quorum. */
const PAGE_MS = 90_000;

export function declareRollbackCheck(parent: Command): void {
  managementCommand(
    parent,
    'check <release>',
    'list what prevents a rollback to this release of Gunwale, with the remedies; exits with 1 if anything does',
  )
    .addOption(outputOption())
    .action(async (release: string, flags: TargetFlags & OutputFlags) => {
      const issues = await readIssues(systemClient(flags, PAGE_MS), release);
      const possible = issues.every(({ severity }) => severity !== 'error');
      if (flags.output) printAs(flags.output, { release, possible, issues });
      else printIssues(release, possible, issues);
      if (!possible) process.exitCode = 1;
    });
}

async function readIssues(system: Client, release: string): Promise<RollbackIssue[]> {
  const client = system.at(clusterUrl(system.target.server, 'default'));
  const query = new URLSearchParams({ to: release });
  const issues: RollbackIssue[] = [];
  for (;;) {
    const page = await client.json<RollbackPage>('GET', `${ROLLBACK_PATH}?${query}`).catch(explain);
    issues.push(...page.issues);
    if (page.continue === undefined) return issues;
    query.set('continue', page.continue);
  }
}

/** An older server passes the unknown path to `default`, which may not accept the operator token either. */
function explain(error: unknown): never {
  const isOurs = error instanceof Error && error.message.includes('operator token');
  if (isOurs || !hasStatus(error, 401, 403, 404)) throw error;
  throw new UsageError(
    'The deployment runs 0.3.0 or earlier, which cannot check a rollback. Follow the steps in the changelog, or upgrade first.',
  );
}

function printIssues(release: string, possible: boolean, issues: RollbackIssue[]): void {
  const lines = issues.flatMap(({ severity, subject, message, remedy }) => [
    oneLine(`${severity}: ${subject}: ${message}`),
    `  ${oneLine(remedy)}`,
  ]);
  lines.push(`The deployment ${possible ? 'can' : 'cannot'} be rolled back to ${release}.`);
  process.stdout.write(`${lines.join('\n')}\n`);
}
