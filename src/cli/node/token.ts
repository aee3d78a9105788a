/** `gunwale node token`: prints the command that joins one node. */

import { type Command, Option } from 'commander';
import type { JoinToken, JoinTokenRequest, NodeList } from '../../apiserver/tenants/nodes.ts';
import { duration } from '../../local/options.ts';
import { UsageError } from '../../local/usage.ts';
import { CLIENT_CHECKSUM_PATH, installCommand, parseChecksum } from '../../util/client-download.ts';
import { shellWord } from '../../util/shell.ts';
import { type Client, hasStatus, isLoopback, type Target } from '../shared/client.ts';
import { clusterPath, managementCommand, systemClient } from '../shared/management.ts';
import { say } from '../shared/output.ts';
import { clusterUrl, type TargetFlags } from '../shared/target.ts';

interface Flags extends TargetFlags {
  node?: string;
  expires: string;
  credentialLifetime: string;
  serviceTraffic?: true;
  podNetwork?: true;
  server?: string;
  kubeadm?: true;
}

/** The kubelet needs a minute to read a renewed token. */
const MIN_CREDENTIAL_SECONDS = 600;

export function declareNodeToken(parent: Command): void {
  managementCommand(parent, 'token <cluster>', 'print the command that joins one node to a cluster')
    .option('--node <name>', 'the name that the node must take; needed to join again')
    .option('--expires <duration>', 'how long the token can be used', '1h')
    .option('--credential-lifetime <duration>', "of the node's credential, which renews itself", '720h')
    .option('--service-traffic', 'trust the node with calls to webhooks, aggregated APIs and Services')
    .option('--pod-network', "let the node's agent write its pod network")
    .option('--server <url>', "the deployment's URL as the node reaches it")
    .addOption(
      new Option('--kubeadm', 'print "kubeadm join" instead, for any number of nodes without an agent').conflicts([
        'node',
        'credentialLifetime',
        'serviceTraffic',
        'podNetwork',
        'server',
      ]),
    )
    .action((cluster: string, flags: Flags) => (flags.kubeadm ? printKubeadmJoin : printJoinCommand)(cluster, flags));
}

async function printKubeadmJoin(cluster: string, flags: Flags): Promise<void> {
  const { kubeadmJoinCommand } = await import('./kubeadm.ts');
  process.stdout.write(`${await kubeadmJoinCommand(cluster, flags, duration('expires', flags.expires))}\n`);
  say(`Run this as root on each node within ${flags.expires}.`);
}

async function printJoinCommand(cluster: string, flags: Flags): Promise<void> {
  const request: JoinTokenRequest = {
    node: flags.node,
    serviceTraffic: flags.serviceTraffic,
    expirationSeconds: duration('expires', flags.expires),
    credentialSeconds: duration('credential-lifetime', flags.credentialLifetime),
  };
  if (request.credentialSeconds! < MIN_CREDENTIAL_SECONDS)
    throw new UsageError('--credential-lifetime must be at least 10m.');
  if (flags.server !== undefined && !(flags.server.startsWith('https://') && URL.canParse(flags.server)))
    throw new UsageError('--server must be an https URL.');
  const system = systemClient(flags);
  const issued = await system
    .json<JoinToken>('POST', clusterPath(cluster, 'nodes'), request)
    .catch((error: unknown) => {
      if (!hasStatus(error, 404)) throw error;
      throw new UsageError(
        `There is no cluster ${cluster}. To join a node of that name, run "gunwale node token default --node ${cluster}".`,
      );
    });
  const own = system.target.server;
  const server = clusterUrl(flags.server ?? (isLoopback(own) ? issued.advertisedUrl : undefined) ?? own, cluster);
  const command = commandOf(server, system.target, issued.token, flags.node);
  process.stdout.write(`${command}${flags.podNetwork ? ' --pod-network' : ''}\n`);
  say(`Run this as root on one node before ${issued.expiresAt}.`);
  await sayHowToInstall(system, new URL(server).origin);
  if (isLoopback(server))
    say(
      'Warning: only this machine reaches that URL. Start the server with --bind-address and --advertise-address, or pass --server.',
    );
  for (const warning of issued.warnings) say(`Warning: ${warning}.`);
  if (flags.podNetwork) await warnOfOtherNodes(system, cluster, flags.node);
}

/** The agent cannot do this: a node may read no Node but its own. */
async function warnOfOtherNodes(system: Client, cluster: string, node: string | undefined): Promise<void> {
  // The token is issued, so a failure here must not fail the command.
  const list = await system.json<NodeList>('GET', clusterPath(cluster, 'nodes')).catch(() => undefined);
  if (list?.items.some(({ name }) => name !== node))
    say(
      `Warning: ${cluster} has other nodes, and --pod-network does not connect the pods of different nodes. Route each node's pod range to it, or install a network plugin instead: see docs/nodes.md.`,
    );
}

/** An older deployment serves no client. */
async function sayHowToInstall(system: Client, origin: string): Promise<void> {
  const { server, authority, insecure } = system.target;
  const assets = system.at(new URL(server).origin).withCredentials({});
  const checksum = await assets.text('GET', CLIENT_CHECKSUM_PATH).then(parseChecksum, () => undefined);
  if (checksum === undefined) return;
  say('A node with Node.js but without gunwale first fetches and verifies the standalone client:');
  say(`  ${installCommand(origin, checksum, Boolean(authority || insecure))}`);
}

function commandOf(server: string, { authority, serverName }: Target, token: string, node: string | undefined): string {
  const flags = {
    server,
    token,
    'node-name': node,
    'tls-server-name': serverName,
    'certificate-authority-data': authority && Buffer.from(authority).toString('base64'),
  };
  const words = Object.entries(flags).flatMap(([name, value]) => (value ? [`--${name}`, shellWord(value)] : []));
  return ['gunwale', 'agent', ...words].join(' ');
}
