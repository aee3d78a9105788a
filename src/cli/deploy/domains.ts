/** Without a terminal, wrangler takes every custom domain that it is given, whoever has it. */
import { UsageError } from '../../local/usage.ts';
import type { WranglerConfig } from '../../local/wrangler.ts';
import type { Account } from '../shared/cloudflare-api.ts';
import { type Route, routesIn } from './dashboard.ts';
import { domainOwner } from './look-up.ts';
import { type Inputs, storedMetadata } from './plan.ts';

const domainsIn = (config: WranglerConfig): string[] =>
  routesIn(config).flatMap(({ pattern, custom_domain }) => (custom_domain ? pattern : []));

/** The configuration to upload. Throws UsageError if the plan would take back a domain that has moved. */
export async function withCheckedDomains(
  account: Account,
  inputs: Inputs,
  planned: WranglerConfig,
): Promise<WranglerConfig> {
  const attached = inputs.dashboard?.worker?.domains?.map(({ pattern }) => pattern) ?? [];
  const wanted = domainsIn(planned);
  const added = wanted.filter((host) => !attached.includes(host));
  for (const host of added) await checkDomain(account, inputs, host);
  if (added.length > 0 || wanted.length !== attached.length || domainsIn(inputs.config).length > 0) return planned;
  // They are in place, and one could still move during the upload.
  return { ...planned, routes: planned.routes?.filter((route) => !(route as Route).custom_domain) };
}

async function checkDomain(account: Account, inputs: Inputs, host: string): Promise<void> {
  const { flags, config } = inputs;
  const isGiven = flags.domain === host;
  // This is how a domain is moved on purpose.
  if (isGiven && storedMetadata(inputs).domain !== host) return;
  const isConfigured = domainsIn(config).includes(host);
  const owner = await domainOwner(account, host);
  if (owner === config.name || (owner === undefined && (isGiven || isConfigured))) return;
  const leave = isConfigured ? 'remove it from wrangler.toml' : 'deploy with --no-domain or another --domain';
  const [state, detach] =
    owner === undefined
      ? [`is no longer a domain of the Worker ${config.name}`, '']
      : [`now belongs to the Worker ${owner}`, 'remove it there in the dashboard and '];
  throw new UsageError(
    `${host} ${state}, so nothing was uploaded: ${leave}. To take it back, ${detach}deploy with --domain ${host}.`,
  );
}
