import type { Command } from 'commander';
import { type Client, hasStatus } from '../client.ts';
import { clusterName, managementCommand } from '../management.ts';
import { outputOption, printJson } from '../output.ts';
import { retry } from '../retry.ts';
import type { TargetFlags } from '../target.ts';
import { accessCluster } from './access.ts';

const THROTTLED_MS = 60_000;

export function declareCheck(parent: Command): void {
  managementCommand(
    parent,
    'check <name>',
    'list the workloads that are not ready, with their causes; exits with 1 if there are any',
  )
    .addOption(outputOption())
    .action(check);
}

/** A group may be turned off. Pods are missing only if the cluster is. */
function read(client: Client, path: string): Promise<unknown> {
  return retry(
    THROTTLED_MS,
    () => client.json('GET', path),
    (error) => hasStatus(error, 429),
  ).catch((error: unknown) => {
    if (!hasStatus(error, 404) || path.startsWith('/api/v1/pods')) throw error;
  });
}

async function check(name: string, flags: TargetFlags & { output?: 'json' }): Promise<void> {
  const { formatReport, settledReport } = await import('../../local/check/index.ts');
  const { client, issued } = await accessCluster({ ...flags, cluster: clusterName(name) }, 'gunwale-check');
  // A credential that is not revoked expires.
  const report = await settledReport((path) => read(client, path)).finally(() => issued?.revoke().catch(() => {}));
  const ready = report.notReady.length === 0;
  if (flags.output === 'json') printJson({ ready, ...report });
  else process.stdout.write(formatReport(report));
  if (!ready) process.exitCode = 1;
}
