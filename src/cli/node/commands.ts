/** `gunwale node`: the nodes that join through `gunwale agent`. */
import { type Command, InvalidArgumentError } from 'commander';
import type { Revocation } from '../../apiserver/tenants/credentials.ts';
import type { NodeInfo, NodeList } from '../../apiserver/tenants/nodes.ts';
import { UsageError } from '../../local/usage.ts';
import { clusterPath, managementCommand, systemClient } from '../shared/management.ts';
import { type OutputFlags, outputOption, printAs, printTable, say, withoutFraction } from '../shared/output.ts';
import type { TargetFlags } from '../shared/target.ts';

const nodePath = (cluster: string, node: string): string =>
  `${clusterPath(cluster, 'nodes')}?${new URLSearchParams({ node })}`;

function stateOf({ expiresAt, tunnel }: NodeInfo): string {
  if (expiresAt === undefined) return tunnel?.connected ? 'Connected,NoCredential' : 'NoCredential';
  if (tunnel === undefined) return 'Unknown';
  return tunnel.connected ? 'Connected' : 'Disconnected';
}

export function declareNodeList(parent: Command): void {
  managementCommand(parent, 'list <cluster>', 'list the nodes that joined through an agent, and their tunnels')
    .addOption(outputOption())
    .action(async (cluster: string, flags: TargetFlags & OutputFlags) => {
      const list = await systemClient(flags).json<NodeList>('GET', clusterPath(cluster, 'nodes'));
      if (flags.output) return printAs(flags.output, list);
      if (list.items.length === 0) return say(`No agent has joined ${cluster}: see "gunwale node token ${cluster}".`);
      const rows = list.items.map((node) => [
        node.name,
        stateOf(node),
        node.serviceTraffic ? 'yes' : 'no',
        withoutFraction(node.joinedAt),
        withoutFraction(node.expiresAt ?? '<none>'),
      ]);
      printTable([['NAME', 'TUNNEL', 'SERVICE TRAFFIC', 'JOINED', 'CREDENTIAL EXPIRES'], ...rows]);
    });
}

function parseSwitch(text: string): boolean {
  if (text !== 'true' && text !== 'false') throw new InvalidArgumentError('Pass true or false.');
  return text === 'true';
}

export function declareNodeUpdate(parent: Command): void {
  managementCommand(parent, 'update <cluster> <node>', 'mark a node for Service traffic, or remove the mark')
    .option('--service-traffic [true|false]', 'carry calls to webhooks, aggregated APIs and Services', parseSwitch)
    .action(async (cluster: string, node: string, flags: TargetFlags & { serviceTraffic?: boolean }) => {
      const { serviceTraffic } = flags;
      if (serviceTraffic === undefined) throw new UsageError('Pass --service-traffic=true or --service-traffic=false.');
      await systemClient(flags).json('PUT', nodePath(cluster, node), { serviceTraffic });
      say(`Node ${node} ${serviceTraffic ? 'now carries' : 'carries no'} Service traffic.`);
    });
}

export function declareNodeRevoke(parent: Command): void {
  managementCommand(parent, 'revoke <cluster> <node>', "revoke a node's credentials and close its tunnel").action(
    async (cluster: string, node: string, flags: TargetFlags) => {
      const { unconfirmedReplicas } = await systemClient(flags).json<Revocation>('DELETE', nodePath(cluster, node));
      say(`Revoked node ${node}. The tokens of its pods stay valid until those pods are deleted.`);
      if (unconfirmedReplicas > 0)
        say(`Warning: ${unconfirmedReplicas} replicas did not confirm this, and may still serve it stale reads.`);
    },
  );
}
