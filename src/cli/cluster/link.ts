/** `cluster link`: prints the links that open a private Ingress. */

import type { Command } from 'commander';
import { duration } from '../../local/options.ts';
import { oneLine } from '../../local/terminal.ts';
import { UsageError } from '../../local/usage.ts';
import {
  DEFAULT_LINK_SECONDS,
  INGRESS_LINKS_PATH,
  type IngressLinkRequest,
  type IngressLinks,
  LINK_COOKIE,
  LINK_PARAMETER,
  MAX_LINK_SECONDS,
} from '../../machinery/meta/ingress.ts';
import { clusterName, managementCommand } from '../shared/management.ts';
import { say } from '../shared/output.ts';
import type { TargetFlags } from '../shared/target.ts';
import { accessCluster } from './access.ts';

const MAX_HOURS = MAX_LINK_SECONDS / 3600;
/** For the time between two requests, and for clocks that differ. */
const MARGIN_SECONDS = 60;

interface Flags extends TargetFlags {
  namespace: string;
  expires: string;
  header?: true;
}

export function declareLink(parent: Command): void {
  managementCommand(
    parent,
    'link <name> <ingress>',
    'print secret links to the hosts of a private Ingress; each opens them all',
  )
    .option('-n, --namespace <name>', 'namespace of the Ingress', 'default')
    .option('--expires <duration>', `how long it is valid, at most ${MAX_HOURS}h`, `${DEFAULT_LINK_SECONDS / 3600}h`)
    .option('--header', 'print a header for git, curl and other clients instead')
    .action(printLinks);
}

async function printLinks(name: string, ingress: string, flags: Flags): Promise<void> {
  const seconds = duration('expires', flags.expires);
  if (seconds > MAX_LINK_SECONDS) throw new UsageError(`--expires may be at most ${MAX_HOURS}h.`);
  // A link ends with the credential that created it, so that one stays. Its token is not kept.
  const target = { ...flags, cluster: clusterName(name) };
  const { client, issued } = await accessCluster(target, 'gunwale-link', undefined, seconds + MARGIN_SECONDS);
  const request: IngressLinkRequest = { namespace: flags.namespace, name: ingress, expirationSeconds: seconds };
  const wantedUntil = Date.now() + 1000 * seconds;
  const { links, expiresAt } = await client
    .json<IngressLinks>('POST', INGRESS_LINKS_PATH, request)
    .catch(async (error: unknown) => {
      await issued?.revoke().catch(() => {});
      throw error;
    });
  const urls = links.map(({ url }) => url);
  const lines = flags.header ? [`Cookie: ${LINK_COOKIE}=${new URL(urls[0]!).searchParams.get(LINK_PARAMETER)}`] : urls;
  process.stdout.write(lines.map((line) => `${oneLine(line)}\n`).join(''));
  if (lines.length > 1) say(`In this order, for the hosts: ${links.map(({ host }) => host || '*').join(', ')}.`);
  const isCapped = !issued && Date.parse(expiresAt) < wantedUntil - 1000 * MARGIN_SECONDS;
  say(`Anyone with a link can open it until ${expiresAt}${isCapped ? ', when your own credential expires' : ''}.`);
  if (issued) say(`To end that sooner: gunwale cluster revoke ${name} --id ${issued.id}`);
}
