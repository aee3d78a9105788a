import type { Command } from 'commander';
import type { CredentialRequest, NewCredential } from '../../apiserver/tenants/credentials.ts';
import type { ContextFlags } from '../../local/flags/context.ts';
import { kubeconfig } from '../../local/kubeconfig/kubeconfig.ts';
import { duration } from '../../local/options.ts';
import { UsageError } from '../../local/usage.ts';
import { execUser } from '../credential/flags.ts';
import { type ExecFlags, pluginFlags } from '../credential/settings.ts';
import { wantedContext, withContextFlags } from '../shared/context-flags.ts';
import { clusterName, clusterPath, managementCommand, repeatable, systemClient } from '../shared/management.ts';
import { say } from '../shared/output.ts';
import { clusterUrl, subdomainUrl, type TargetFlags } from '../shared/target.ts';

interface Flags extends TargetFlags, ExecFlags, ContextFlags {
  expires: string;
  subdomain?: boolean;
  exec?: boolean;
}

const DEFAULT_EXPIRY = '24h';

export function declareKubeconfig(parent: Command): void {
  const summary = "print a kubeconfig with a new token, an administrator's by default, or add it to yours";
  withContextFlags(managementCommand(parent, 'kubeconfig <name>', summary))
    .option('--user <name>', 'user name; has only the permissions that the cluster grants it')
    .option('--group <name>', 'group of the user; repeatable', repeatable)
    .option('--expires <duration>', 'how long the token is valid; with --exec, 1h at most', DEFAULT_EXPIRY)
    .option('--subdomain', 'use the address NAME.HOST, for clients that drop the path /clusters/NAME')
    .option('--exec', "include no token: each user signs in to the deployment's OIDC provider")
    .option('--oidc-issuer-url <url>', 'with --exec: the provider, if system trusts several (the first)')
    .option('--oidc-client-id <id>', "with --exec: the client (the provider's first audience)")
    .option('--oidc-client-secret <secret>', "with --exec: include a secret that all users may know, as Google's")
    .option('--oidc-scope <name>', 'with --exec: scope besides openid; repeatable', repeatable)
    .option('--oidc-redirect-url <url>', 'with --exec: where the browser returns, such as http://localhost:8000')
    .action((name: string, flags: Flags, command: Command) => {
      if (!flags.exec && Object.keys(flags).some((key) => key.startsWith('oidc')))
        throw new UsageError('The --oidc flags need --exec.');
      if (!flags.exec) return issueWithToken(name, flags);
      return issueWithPlugin(
        name,
        flags,
        command.getOptionValueSource('expires') === 'cli' ? flags.expires : undefined,
      );
    });
}

const urlOf = (server: string, name: string, { subdomain }: Flags): string =>
  (subdomain ? subdomainUrl : clusterUrl)(server, clusterName(name));

/** Prints a kubeconfig, or adds it to the user's. What prevents that shows before a credential is issued. */
async function destination(name: string, flags: Flags): Promise<(text: string) => Promise<unknown>> {
  const context = await wantedContext(name, flags);
  if (context === undefined) return async (text) => process.stdout.write(text);
  const { addContext } = await import('../../local/kubeconfig/contexts.ts');
  return (text) => addContext(context, text);
}

export const addAdminContext = (name: string, flags: TargetFlags & ContextFlags): Promise<void> =>
  issueWithToken(name, { ...flags, expires: DEFAULT_EXPIRY });

async function issueWithToken(name: string, flags: Flags): Promise<void> {
  const expirationSeconds = duration('expires', flags.expires);
  const request: CredentialRequest = { user: flags.user, groups: flags.group, expirationSeconds };
  const system = systemClient(flags);
  const { server, authority, serverName } = system.target;
  const url = urlOf(server, name, flags);
  const path = clusterPath(name, 'kubeconfig');
  const deliver = await destination(name, flags);
  const { id, user, token, expiresAt } = await system.json<NewCredential>('POST', path, request);
  // Distinct names let kubectl merge the kubeconfigs of several clusters.
  const names = { context: name, user: `${user}@${name}` };
  await deliver(kubeconfig(url, authority, { token }, serverName || undefined, names));
  say(`Issued credential ${id} for ${user}, valid until ${expiresAt}.`);
}

async function issueWithPlugin(name: string, flags: Flags, expires: string | undefined): Promise<void> {
  const system = systemClient(flags);
  const { server, authority, serverName } = system.target;
  const url = urlOf(server, name, flags);
  const deliver = await destination(name, flags);
  const plugin = await pluginFlags(system, name, { ...flags, expires });
  const names = { context: name, user: `${flags.user ?? 'oidc'}@${name}` };
  await deliver(kubeconfig(url, authority, execUser(plugin, flags.oidcClientSecret), serverName || undefined, names));
  const contents = flags.oidcClientSecret ? "the client's secret" : 'no secret';
  say(`This kubeconfig holds ${contents}. Its users sign in to ${plugin.issuer ?? 'GitHub Actions'}.`);
}
