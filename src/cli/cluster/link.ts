/** `cluster link`: prints the links that open a private Ingress, HTTPRoute or Gateway. */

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
import { type Client, hasStatus } from '../shared/client.ts';
import { clusterName, managementCommand } from '../shared/management.ts';
import { say } from '../shared/output.ts';
import type { TargetFlags } from '../shared/target.ts';
import { accessCluster } from './access.ts';
import { kindParameter, parseServed, type Served, TOO_OLD } from './served.ts';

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
    'print secret links to the hosts of a private Ingress, httproute/NAME or gateway/NAME; each opens them all',
  )
    .option('-n, --namespace <name>', 'namespace of the Ingress, HTTPRoute or Gateway', 'default')
    .option('--expires <duration>', `how long it is valid, at most ${MAX_HOURS}h`, `${DEFAULT_LINK_SECONDS / 3600}h`)
    .option('--header', 'print a header for git, curl and other clients instead')
    .action(printLinks);
}

/** A bare name means an Ingress, or else an HTTPRoute. Never a Gateway, whose link can open other namespaces' routes. */
async function createLinks(client: Client, { kind }: Served, request: IngressLinkRequest): Promise<IngressLinks> {
  const post = (one: Served['kind']): Promise<IngressLinks> =>
    client.json('POST', INGRESS_LINKS_PATH, { ...kindParameter(one), ...request });
  const isTooOld = (error: unknown): boolean =>
    hasStatus(error, 400) && (error as Error).message.includes('kind: unknown field');
  try {
    return await post(kind);
  } catch (error) {
    if (isTooOld(error)) throw new UsageError(TOO_OLD);
    if (kind !== undefined || !hasStatus(error, 404)) throw error;
    const links = await post('HTTPRoute').catch((other: unknown) => {
      if (hasStatus(other, 404)) (error as Error).message += `. For a Gateway, write gateway/${request.name}`;
      throw hasStatus(other, 404) || isTooOld(other) ? error : other;
    });
    say(`No Ingress has that name, so this is for httproute/${request.name}.`);
    return links;
  }
}

async function printLinks(name: string, argument: string, flags: Flags): Promise<void> {
  const served = parseServed(argument);
  const seconds = duration('expires', flags.expires);
  if (seconds > MAX_LINK_SECONDS) throw new UsageError(`--expires may be at most ${MAX_HOURS}h.`);
  // A link ends with the credential that created it, so that one stays. Its token is not kept.
  const target = { ...flags, cluster: clusterName(name) };
  const { client, issued } = await accessCluster(target, 'gunwale-link', undefined, seconds + MARGIN_SECONDS);
  const request: IngressLinkRequest = { namespace: flags.namespace, name: served.name, expirationSeconds: seconds };
  const wantedUntil = Date.now() + 1000 * seconds;
  const { links, expiresAt } = await createLinks(client, served, request).catch(async (error: unknown) => {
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
