import type { Command } from 'commander';
import { type Client, hasStatus } from '../client.ts';
import { clusterName, managementCommand } from '../management.ts';
import { outputOption, printJson } from '../output.ts';
import { retry } from '../retry.ts';
import type { TargetFlags } from '../target.ts';
import { accessCluster } from './access.ts';

const THROTTLED_MS = 60_000;
/** What only warnings depend on. */
const OPTIONAL =
  /^\/(?:apis|gunwale\/ingress)$|\/(?:ingressclasses|services|endpointslices|httproutes|grpcroutes|persistentvolumeclaims|horizontalpodautoscalers)\?/;

interface Flags extends TargetFlags {
  output?: 'json';
  urls?: true;
}

export function declareCheck(parent: Command): void {
  managementCommand(
    parent,
    'check <name>',
    'list the URLs of Ingresses, and the workloads that are not ready with their causes; exits with 1 if one is not',
  )
    .option('--urls', 'print only the URLs, one per line, and do not check the workloads')
    .addOption(outputOption())
    .action(check);
}

/** A group may be turned off. Pods are missing only if the cluster is. */
function read(client: Client, path: string, mayBeForbidden: boolean): Promise<unknown> {
  return retry(
    THROTTLED_MS,
    () => client.json('GET', path),
    (error) => hasStatus(error, 429),
  ).catch((error: unknown) => {
    if (mayBeForbidden && hasStatus(error, 403)) return;
    if (!hasStatus(error, 404) || path.startsWith('/api/v1/pods')) throw error;
  });
}

async function check(name: string, flags: Flags): Promise<void> {
  const { formatReport, settledReport } = await import('../../local/check.ts');
  const { INGRESSES_PATH } = await import('../../management/check/ingresses.ts');
  const { client, issued } = await accessCluster({ ...flags, cluster: clusterName(name) }, 'gunwale-check');
  // A user who may not list these still gets the rest.
  const isOptional = (path: string): boolean => (path.startsWith(INGRESSES_PATH) ? !flags.urls : OPTIONAL.test(path));
  const get = (path: string): Promise<unknown> => read(client, path, isOptional(path));
  // A credential that is not revoked expires.
  const report = await settledReport(get, flags.urls ? 'ingresses' : 'all').finally(() =>
    issued?.revoke().catch(() => {}),
  );
  const { notReady, warnings, ingresses } = report;
  const ready = notReady.length === 0;
  if (flags.output === 'json') printJson(flags.urls ? { warnings, ingresses } : { ready, ...report });
  else if (flags.urls) {
    process.stderr.write(formatReport({ ...report, ingresses: [] }));
    process.stdout.write(ingresses.map(({ url }) => `${url}\n`).join(''));
  } else process.stdout.write(formatReport(report));
  if (!ready) process.exitCode = 1;
}
