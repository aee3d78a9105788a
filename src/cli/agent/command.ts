import { type Command, Option } from 'commander';
import type { AgentFlags } from './flags.ts';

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
    .option('--pod-network', "write the CNI configuration from the node's pod range; kept for later runs")
    .option('--no-pod-network', 'stop writing it')
    .addOption(new Option('--systemd', 'join, then run the agent and the kubelet as services').conflicts('listen'))
    .action(async (flags: AgentFlags) => {
      const { agent, joinOnly } = await import('./index.ts');
      if (!flags.systemd) return agent(flags);
      await (await import('../node/systemd.ts')).installServices(flags, () => joinOnly(flags));
    });
}
