/** `gunwale console`: prints a sign-in link, and opens it for a user at a terminal. */
import { type Command, InvalidArgumentError } from 'commander';
import {
  CONSOLE_PATH,
  LINKS_PATH,
  type LinkRequest,
  MAX_SIGN_IN_SECONDS,
  type SignInLink,
  signInUrl,
} from '../apiserver/tenants/sign-in.ts';
import { duration } from '../local/options.ts';
import { openBrowser } from '../local/platform/desktop.ts';
import { UsageError } from '../local/usage.ts';
import { Client, hasStatus, isLoopback } from './shared/client.ts';
import { clusterName, clusterPath, managementCommand, repeatable, systemClient } from './shared/management.ts';
import { say, withoutFraction } from './shared/output.ts';
import { clusterAt, clusterUrl, findTarget, type TargetFlags } from './shared/target.ts';

interface Flags extends TargetFlags {
  cluster?: string;
  user?: string;
  group?: string[];
  page?: string;
  expires: string;
  linkExpires: string;
  open: boolean;
}

export function declareConsole(parent: Command): void {
  managementCommand(parent, 'console', 'print and open a link that signs a browser in to the web console once')
    .option('--cluster <name>', 'a link to this cluster alone, as its administrator by default', clusterName)
    .option('--user <name>', 'with --cluster: as this user, with the permissions that the cluster grants it')
    .option('--group <name>', 'with --cluster: group of the user; repeatable', repeatable)
    .option('--page <route>', 'the page to show, such as /clusters/pr-42/workloads, or its URL', routeOf)
    .option('--expires <duration>', 'how long the session lasts, at most 24h', '8h')
    .option('--link-expires <duration>', 'how long the link waits to be opened, at most 24h', '5m')
    .option('--no-open', 'only print the link')
    .action(printLink);
}

function routeOf(text: string): string {
  const route = text.slice(text.indexOf('#') + 1);
  if (route.startsWith('/clusters')) return route;
  throw new InvalidArgumentError('Expected what follows "#" in the URL of a console page.');
}

function lifetime(flag: string, text: string): number {
  const seconds = duration(flag, text);
  if (seconds > MAX_SIGN_IN_SECONDS) throw new UsageError(`--${flag} may be at most 24h.`);
  return seconds;
}

async function printLink(flags: Flags): Promise<void> {
  const { connection } = findTarget(flags);
  const link = await createLink(new Client(connection), flags);
  const origin = clusterUrl(connection.server, 'default');
  // wrangler's certificate has no address, and the kubeconfigs that the console writes name the host of its URL.
  const url = signInUrl(
    connection.serverName === 'localhost' ? origin.replace('//127.0.0.1:', '//localhost:') : origin,
    link,
    flags.page,
  );
  process.stdout.write(`${url}\n`);
  say(`The link signs in once, as ${link.user} in cluster ${link.cluster}, until ${withoutFraction(link.expiresAt)}.`);
  if (isLoopback(url)) say("The browser will warn of the local server's certificate: see docs/operations.md#console.");
  if (flags.open && process.stdout.isTTY) openBrowser(url);
}

async function createLink(own: Client, flags: Flags): Promise<SignInLink> {
  const { cluster, user, group: groups } = flags;
  const times: LinkRequest = {
    expirationSeconds: lifetime('expires', flags.expires),
    linkSeconds: lifetime('link-expires', flags.linkExpires),
  };
  const asOther = user !== undefined || groups !== undefined;
  if (cluster === undefined && asOther) throw new UsageError('--user and --group need --cluster.');
  if (cluster !== undefined && (asOther || cluster !== clusterAt(own.target.server)))
    return systemClient(flags).json('POST', clusterPath(cluster, 'console'), { ...times, user, groups });
  return own.json<SignInLink>('POST', LINKS_PATH, times).catch((error: Error) => {
    if (!hasStatus(error, 403)) throw error;
    const page = clusterUrl(own.target.server, 'default') + CONSOLE_PATH;
    throw new UsageError(`${error.message}\nSign in with a token at ${page}, or pass --cluster for a cluster you own.`);
  });
}
