/** Orders the commands in `--help` by the task that they serve. */
import type { Command } from 'commander';

/** By the name of the parent. What is not named comes last. */
const GROUPS: Readonly<Record<string, Record<string, string[]>>> = {
  gunwale: {
    'Run on this machine:': ['start', 'run', 'dev', 'envtest'],
    'Use clusters:': ['cluster', 'context', 'console', 'credential'],
    'Run containers:': ['image', 'node', 'agent'],
    'Deploy to Cloudflare:': ['login', 'deploy', 'egress', 'rollback', 'destroy'],
    'Back up and repair:': ['doctor', 'snapshot', 'backup', 'replicas', 'defrag'],
    'Operate for others:': ['quota', 'usage', 'root-key'],
  },
  cluster: {
    'Create and change:': ['create', 'update', 'suspend', 'resume', 'delete'],
    'Inspect:': ['list', 'get', 'check'],
    'Open an application:': ['hostname', 'link'],
    'Manage access and keys:': ['kubeconfig', 'credentials', 'revoke', 'rotate', 'encrypt'],
  },
};

export function groupByTask(parent: Command): void {
  const groups = Object.entries(GROUPS[parent.name()] ?? {});
  if (groups.length === 0) return;
  const order = groups.flatMap(([, names]) => names);
  const rank = (command: Command): number => order.indexOf(command.name()) + 1 || order.length + 1;
  (parent.commands as Command[]).sort((a, b) => rank(a) - rank(b));
  parent.commandsGroup('Other:').helpCommand(true);
  for (const command of parent.commands) {
    command.helpGroup(groups.find(([, names]) => names.includes(command.name()))?.[0] ?? 'Other:');
    groupByTask(command);
  }
}
