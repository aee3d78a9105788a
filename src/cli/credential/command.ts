/** The command line of `gunwale credential`, and the kubeconfig user that runs it. */
import { type Command, Option } from 'commander';
import { EXEC_API_VERSION } from '../exec-plugin.ts';
import { clusterName } from '../management.ts';

const FLOWS = ['auto', 'browser', 'device', 'github-actions'] as const;

/** Kubeconfigs hold these, so a release must keep accepting them. */
export interface PluginFlags {
  cluster?: string | undefined;
  system?: string | undefined;
  caData?: string | undefined;
  tlsServerName?: string | undefined;
  user?: string | undefined;
  group?: string[] | undefined;
  expires?: string | undefined;
  issuer?: string | undefined;
  issuerCaData?: string | undefined;
  clientId?: string | undefined;
  scope?: string[] | undefined;
  redirectUrl?: string | undefined;
  audience?: string | undefined;
  flow?: (typeof FLOWS)[number];
}

export const repeatable = (value: string, values: string[] = []): string[] => [...values, value];

export function declareCredential(parent: Command): void {
  parent
    .command('credential')
    .description('the credential plugin that `cluster kubeconfig --exec` puts in a kubeconfig')
    .option('--cluster <name>', 'the cluster, if the client does not name it (system)', clusterName)
    .option('--system <url>', 'URL of cluster system')
    .option('--ca-data <base64>', "the deployment's CA certificates")
    .option('--tls-server-name <name>', "the name in the deployment's certificate")
    .option('--user <name>', 'ask for this user instead of your own')
    .option('--group <name>', 'ask for this group; repeatable', repeatable)
    .option('--expires <duration>', 'how long each credential is valid (1h)')
    .option('--issuer <url>', 'the OIDC provider')
    .option('--issuer-ca-data <base64>', "the provider's CA certificates")
    .option('--client-id <id>', 'the OIDC client')
    .option('--scope <name>', 'scope besides openid; repeatable', repeatable)
    .option('--redirect-url <url>', 'where the browser returns (http://127.0.0.1/callback on a free port)')
    .option('--audience <name>', "audience of GitHub Actions' token (the client id)")
    .addOption(new Option('--flow <name>', 'how to sign in').choices(FLOWS).default('auto').env('GUNWALE_OIDC_FLOW'))
    .action(async (flags: PluginFlags) => (await import('./plugin.ts')).printCredential(flags));
}

export function execUser(flags: PluginFlags): { exec: object } {
  const args = Object.entries(flags).flatMap(([key, values]: [string, string | string[] | undefined]) => {
    const flag = key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
    return [values ?? []].flat().map((value) => `--${flag}=${value}`);
  });
  return {
    exec: {
      apiVersion: EXEC_API_VERSION,
      command: 'gunwale',
      args: ['credential', ...args],
      installHint: 'This kubeconfig needs the gunwale command on your PATH.',
      interactiveMode: 'IfAvailable',
      provideClusterInfo: true,
    },
  };
}
