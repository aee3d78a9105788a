import type { Command } from 'commander';

export interface AgentFlags {
  server?: string;
  token?: string;
  certificateAuthorityData?: string;
  tlsServerName?: string;
  nodeName?: string;
  stateDir: string;
  listen?: string;
}

export function declareAgent(parent: Command): void {
  parent
    .command('agent')
    .description('join this machine to a cluster, and connect its kubelet and pods')
    .option('--server <url>', "the cluster's URL; kept for later runs")
    .option('--token <token>', 'join token from "gunwale node token"; needed once')
    .option('--certificate-authority-data <base64>', "the server's CA, if it is not a public one")
    .option('--tls-server-name <name>', "the name in the server's certificate, if not that of its URL")
    .option('--node-name <name>', "the node's name (the host name)")
    .option('--state-dir <dir>', "for the node's credential and the kubelet's files", '/var/lib/gunwale')
    .option('--listen <address:port>', 'serve the API here, and not where the kubernetes Service leads')
    .action(async (flags: AgentFlags) => (await import('./index.ts')).agent(flags));
}
