import type { Command } from 'commander';
import { duration } from '../../local/options.ts';
import { countOf } from '../../management/check/findings.ts';
import { Forbidden, type Get } from '../../management/check/read.ts';
import type { Report } from '../../management/check/report.ts';
import { type Client, hasStatus } from '../shared/client.ts';
import { clusterName, managementCommand } from '../shared/management.ts';
import { type OutputFormat, outputOption, printAs, say } from '../shared/output.ts';
import { retry } from '../shared/retry.ts';
import type { TargetFlags } from '../shared/target.ts';
import { accessCluster, CREDENTIAL_SECONDS } from './access.ts';

const THROTTLED_MS = 60_000;

interface Flags extends TargetFlags {
  output?: OutputFormat;
  namespace?: string;
  urls?: true;
  timeout: string;
}

export function declareCheck(parent: Command): void {
  managementCommand(
    parent,
    'check <name>',
    'follow each URL to a ready pod, and list what is not ready with its cause; exits with 1 if anything is not',
  )
    .option('-n, --namespace <name>', 'check only this namespace')
    .option('--urls', 'print only the URLs, one per line, and check nothing')
    .option('--timeout <duration>', 'how long to wait for what is still starting', '1m')
    .addOption(outputOption())
    .action(check);
}

/** A group may be turned off. Pods are missing only if the cluster is. */
function reader(client: Client, forbidden: Forbidden): Get {
  return (path, isOptional) =>
    retry(
      THROTTLED_MS,
      () => client.json('GET', path),
      (error) => hasStatus(error, 429),
    ).catch((error: unknown) => {
      if (isOptional && hasStatus(error, 403)) return forbidden.add(path);
      if (!hasStatus(error, 404) || path.includes('/pods?')) throw error;
    });
}

function sayWaiting({ notReady, waiting = [] }: Report): void {
  say(`${countOf([...notReady, ...waiting], 'not ready yet') || 'The warnings may be about to change'}. Waiting …`);
}

async function check(name: string, flags: Flags): Promise<void> {
  const { formatReport, settledReport } = await import('../../local/check.ts');
  const [{ namespace = '' }, seconds] = [flags, duration('timeout', flags.timeout)];
  const target = { ...flags, cluster: clusterName(name) };
  const { client, issued } = await accessCluster(target, 'gunwale-check', undefined, CREDENTIAL_SECONDS + seconds);
  const forbidden = new Forbidden(namespace);
  const patience = { namespace, timeoutMs: 1000 * seconds, awaitsVerdict: true, onWait: sayWaiting };
  // A misspelt namespace would look healthy.
  const found = namespace && client.json('GET', `/api/v1/namespaces/${encodeURIComponent(namespace)}`);
  const report = await Promise.resolve(found)
    .catch((error: unknown) => (hasStatus(error, 403) ? undefined : Promise.reject(error)))
    .then(() => settledReport(reader(client, forbidden), flags.urls ? 'ingresses' : 'all', patience))
    // A credential that is not revoked expires.
    .finally(() => issued?.revoke().catch(() => {}));
  const { notReady, warnings, ingresses } = report;
  const [ready, text] = [notReady.length === 0, formatReport(report)];
  if (flags.output) printAs(flags.output, flags.urls ? { warnings, ingresses } : { ready, ...report });
  else if (flags.urls) {
    process.stderr.write(formatReport({ ...report, ingresses: [] }));
    // A Gateway shares its names with its routes.
    process.stdout.write([...new Set(ingresses.map(({ url }) => `${url}\n`))].join(''));
  } else if (text) process.stdout.write(text);
  else if (!forbidden.note) say('No problems found, and nothing has a URL.');
  if (forbidden.note) say(forbidden.note);
  if (!ready && notReady.every(({ starting }) => starting))
    say(`Nothing has failed, but ${countOf(notReady, 'still starting')}. To wait longer, raise --timeout.`);
  if (!ready) process.exitCode = 1;
}
