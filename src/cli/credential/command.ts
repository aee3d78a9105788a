import { type Command, Option } from 'commander';
import { clusterName, repeatable } from '../shared/management.ts';
import { FLOWS, type PluginFlags } from './flags.ts';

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
    .option('--sign-out', 'forget all cached tokens instead')
    .action(async (flags: PluginFlags & { signOut?: true }) =>
      flags.signOut
        ? (await import('./cache.ts')).removeAllTokens()
        : (await import('./plugin.ts')).printCredential(flags),
    );
}
