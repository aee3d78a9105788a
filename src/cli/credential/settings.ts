/** Chooses the plugin's flags for a kubeconfig, from the OIDC providers that `system` trusts. */
import { type LoginProviders, MAX_LOGIN_SECONDS } from '../../apiserver/tenants/credentials.ts';
import { duration } from '../../local/options.ts';
import { UsageError } from '../../local/usage.ts';
import type { Client } from '../shared/client.ts';
import { clusterPath } from '../shared/management.ts';
import { type PluginFlags, parseRedirectUrl } from './flags.ts';

export interface ExecFlags extends Pick<PluginFlags, 'user' | 'group' | 'expires'> {
  oidcIssuerUrl?: string;
  oidcClientId?: string;
  oidcClientSecret?: string;
  oidcScope?: string[];
  oidcRedirectUrl?: string;
}

type Provider = LoginProviders['items'][number];

/** On github.com, with data residency, and on Enterprise Server. */
const isGitHubActions = ({ url }: Provider): boolean =>
  url.startsWith('https://token.actions.') || url.endsWith('/_services/token');

const base64 = (text: string | undefined): string | undefined =>
  text ? Buffer.from(text).toString('base64') : undefined;

function requireOneOf(what: string, wanted: string | undefined, known: string[]): void {
  if (wanted !== undefined && !known.includes(wanted))
    throw new UsageError(`Cluster system does not accept the ${what} ${wanted}, only: ${known.join(', ')}.`);
}

export async function pluginFlags(system: Client, name: string, flags: ExecFlags): Promise<PluginFlags> {
  const { user, group, expires, oidcIssuerUrl, oidcClientId, oidcScope, oidcRedirectUrl } = flags;
  if (expires !== undefined && duration('expires', expires) > MAX_LOGIN_SECONDS)
    throw new UsageError('--expires may be at most 1h with --exec, which renews each credential.');
  parseRedirectUrl(oidcRedirectUrl);
  if (name === 'system' && (user ?? group ?? expires) !== undefined)
    throw new UsageError(
      "With --exec, system takes the provider's token itself: leave out --user, --group and --expires.",
    );
  const { items } = await system.json<LoginProviders>('GET', clusterPath(name, 'login'));
  if (items.length === 0)
    throw new UsageError('--exec needs an OIDC provider in the settings of cluster system: see docs/sign-in.md.');
  requireOneOf(
    'issuer',
    oidcIssuerUrl,
    items.map(({ url }) => url),
  );
  const provider = items.find((one) => !isGitHubActions(one) && one.url === (oidcIssuerUrl ?? one.url));
  const forJobs = items.find((one) => isGitHubActions(one) && one.url === oidcIssuerUrl) ?? items.find(isGitHubActions);
  requireOneOf('client id', oidcClientId, (provider ?? forJobs)!.audiences);
  const { server, authority, serverName } = system.target;
  return {
    cluster: name,
    system: server,
    caData: base64(authority),
    tlsServerName: serverName || undefined,
    user,
    group,
    expires,
    issuer: provider?.url,
    issuerCaData: base64(provider?.certificateAuthority),
    clientId: provider && (oidcClientId ?? provider.audiences[0]),
    scope: oidcScope,
    redirectUrl: oidcRedirectUrl,
    audience: forJobs?.audiences[0],
  };
}
