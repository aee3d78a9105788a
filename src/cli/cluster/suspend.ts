import type { Command } from 'commander';
import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { clusterPath, managementCommand, systemClient } from '../shared/management.ts';
import { type OutputFlags, outputOption, printAs } from '../shared/output.ts';
import type { TargetFlags } from '../shared/target.ts';
import { untilNodesReady, untilSuspended, type WaitFlags, withWaitFlags } from './wait.ts';

type Flags = TargetFlags & WaitFlags & OutputFlags;

function declare(parent: Command, usage: string, summary: string, suspended: boolean): void {
  withWaitFlags(managementCommand(parent, usage, summary))
    .addOption(outputOption())
    .action(async (name: string, flags: Flags) => {
      const system = systemClient(flags);
      // Strict, because a server of an earlier release would drop the field.
      const path = `${clusterPath(name)}?fieldValidation=Strict`;
      const changed = await system.json<ClusterObject>('PATCH', path, { spec: { suspended: suspended || null } });
      const cluster = flags.wait
        ? await (suspended ? untilSuspended : untilNodesReady)(system, changed, flags)
        : changed;
      if (flags.output) return printAs(flags.output, cluster);
      process.stdout.write(`Cluster ${name} is ${flags.wait ? '' : 'being '}${suspended ? 'suspended' : 'resumed'}.\n`);
    });
}

export const declareSuspend = (parent: Command): void =>
  declare(parent, 'suspend <name>', "stop a cluster's requests and controllers, and keep its data", true);

export const declareResume = (parent: Command): void =>
  declare(parent, 'resume <name>', 'let a suspended cluster serve again', false);
