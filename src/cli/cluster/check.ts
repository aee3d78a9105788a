import type { Command } from 'commander';
import { pathInNamespace } from '../../management/check/read.ts';
import { type Client, hasStatus } from '../shared/client.ts';
import { clusterName, managementCommand } from '../shared/management.ts';
import { type OutputFormat, outputOption, printAs } from '../shared/output.ts';
import { retry } from '../shared/retry.ts';
import type { TargetFlags } from '../shared/target.ts';
import { accessCluster } from './access.ts';

const THROTTLED_MS = 60_000;
/** What only warnings and hints depend on. */
const OPTIONAL =
  /^\/(?:apis|gunwale\/ingress)$|\/(?:nodes|ingressclasses|services|endpointslices|httproutes|grpcroutes|persistentvolumeclaims|horizontalpodautoscalers)\?/;

interface Flags extends TargetFlags {
  output?: OutputFormat;
  namespace?: string;
  urls?: true;
}

export function declareCheck(parent: Command): void {
  managementCommand(
    parent,
    'check <name>',
    'list the URLs of Ingresses, and the workloads that are not ready with their causes; exits with 1 if one is not',
  )
    .option('-n, --namespace <name>', 'check only this namespace')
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
    if (!hasStatus(error, 404) || path.includes('/pods?')) throw error;
  });
}

async function check(name: string, flags: Flags): Promise<void> {
  const { formatReport, settledReport } = await import('../../local/check.ts');
  const { INGRESSES_PATH } = await import('../../management/check/ingresses.ts');
  const { namespace = '' } = flags;
  const { client, issued } = await accessCluster({ ...flags, cluster: clusterName(name) }, 'gunwale-check');
  // A user who may not list these still gets the rest.
  const isOptional = (path: string): boolean => (path.startsWith(INGRESSES_PATH) ? !flags.urls : OPTIONAL.test(path));
  const get = (path: string): Promise<unknown> => read(client, pathInNamespace(path, namespace), isOptional(path));
  // A misspelt namespace would look healthy.
  const found = namespace && client.json('GET', `/api/v1/namespaces/${encodeURIComponent(namespace)}`);
  const report = await Promise.resolve(found)
    .catch((error: unknown) => (hasStatus(error, 403) ? undefined : Promise.reject(error)))
    .then(() => settledReport(get, flags.urls ? 'ingresses' : 'all'))
    // A credential that is not revoked expires.
    .finally(() => issued?.revoke().catch(() => {}));
  const { notReady, warnings, ingresses } = report;
  const ready = notReady.length === 0;
  if (flags.output) printAs(flags.output, flags.urls ? { warnings, ingresses } : { ready, ...report });
  else if (flags.urls) {
    process.stderr.write(formatReport({ ...report, ingresses: [] }));
    process.stdout.write(ingresses.map(({ url }) => `${url}\n`).join(''));
  } else process.stdout.write(formatReport(report));
  if (!ready) process.exitCode = 1;
}
