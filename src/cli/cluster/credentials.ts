import type { Command } from 'commander';
import type { CredentialList } from '../../apiserver/tenants/credentials.ts';
import { clusterPath, managementCommand, systemClient } from '../shared/management.ts';
import { type OutputFlags, outputOption, printAs, printTable, say, withoutFraction } from '../shared/output.ts';
import type { TargetFlags } from '../shared/target.ts';

export function declareCredentials(parent: Command): void {
  managementCommand(parent, 'credentials <name>', 'list the valid credentials issued for a cluster')
    .addOption(outputOption())
    .action(async (name: string, flags: TargetFlags & OutputFlags) => {
      const list = await systemClient(flags).json<CredentialList>('GET', clusterPath(name, 'credentials'));
      if (flags.output) printAs(flags.output, list);
      else if (list.items.length === 0) say(`Cluster ${name} has no issued credentials.`);
      else printCredentials(list);
    });
}

function printCredentials({ items }: CredentialList): void {
  const rows = items.map(({ id, user, groups, issuedAt, expiresAt, issuedBy }) => [
    id,
    user,
    groups.join(',') || '<none>',
    withoutFraction(issuedAt),
    withoutFraction(expiresAt),
    issuedBy,
  ]);
  printTable([['ID', 'USER', 'GROUPS', 'ISSUED', 'EXPIRES', 'ISSUED BY'], ...rows]);
}
