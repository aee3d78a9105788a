/** The commands of the standalone client. Every start loads these modules, so they `import()` what is heavy. */

import { Command } from 'commander';
import manifest from '../../package.json' with { type: 'json' };
import { declareAgent } from './agent/command.ts';
import { backupCommands } from './backup/commands.ts';
import { declareCheck } from './cluster/check.ts';
import { declareCreate } from './cluster/create.ts';
import { declareCredentials } from './cluster/credentials.ts';
import { declareDelete } from './cluster/delete.ts';
import { declareEncrypt } from './cluster/encrypt.ts';
import { declareHostname } from './cluster/hostname.ts';
import { declareKubeconfig } from './cluster/kubeconfig.ts';
import { declareLink } from './cluster/link.ts';
import { declareRevoke } from './cluster/revoke.ts';
import { declareRotate } from './cluster/rotate.ts';
import { declareGet, declareList } from './cluster/show.ts';
import { declareResume, declareSuspend } from './cluster/suspend.ts';
import { declareUpdate } from './cluster/update.ts';
import { declareCompletion } from './completion/command.ts';
import { declareConsole } from './console.ts';
import { declareContextList, declareContextRemove } from './context.ts';
import { declareCredential } from './credential/command.ts';
import { declareDoctor } from './doctor/command.ts';
import { groupByTask } from './help-groups.ts';
import { declareHostKubeconfig, declareImageBuild, declareImageLoad, declareNodeHost } from './host/commands.ts';
import { declareAddons } from './node/addons.ts';
import { declareNodeList, declareNodeRevoke, declareNodeUpdate } from './node/commands.ts';
import { declareNodeToken } from './node/token.ts';
import { declareQuota } from './quota.ts';
import { declareRollbackCheck } from './rollback.ts';
import { clusterName } from './shared/management.ts';
import { outputOption } from './shared/output.ts';
import { withTargetFlags } from './shared/target.ts';
import { shortenHelp } from './short-help.ts';
import { declareRestore, declareSave, declareSnapshotList, declareVerify } from './snapshot/commands.ts';
import { addSuggestions } from './suggestions.ts';
import { declareUsage } from './usage.ts';
import { declareVersion } from './version.ts';

type Declare = (parent: Command) => void;

const group =
  (name: string, summary: string, commands: Declare[]): Declare =>
  (parent) => {
    const command = parent.command(name).description(summary);
    for (const declare of commands) declare(command);
  };

const clusterCommands: Declare[] = [declareKubeconfig, declareCredentials, declareRevoke, declareRotate];

const snapshotCommands: Declare[] = [declareSave, declareRestore, declareSnapshotList, declareVerify];

const managementCommands: Declare[] = [
  group('cluster', 'create and manage the clusters of a deployment', [
    declareCreate,
    declareList,
    declareGet,
    declareCheck,
    declareHostname,
    declareLink,
    declareUpdate,
    declareSuspend,
    declareResume,
    declareDelete,
    declareEncrypt,
    ...clusterCommands,
  ]),
  group('context', "list and remove Gunwale's contexts in your kubeconfig", [declareContextList, declareContextRemove]),
  group('node', 'join and manage the nodes of a cluster', [
    declareNodeToken,
    declareAddons,
    declareNodeList,
    declareNodeUpdate,
    declareNodeRevoke,
    declareNodeHost,
    declareHostKubeconfig,
  ]),
  group('image', 'load images into container nodes, and build the image of those', [
    declareImageLoad,
    declareImageBuild,
  ]),
  declareAgent,
  declareConsole,
  group('snapshot', 'save and restore snapshots of a cluster', snapshotCommands),
  group('backup', 'back up a whole deployment, and rebuild it', backupCommands),
  group('rollback', 'prepare a rollback to an earlier release of Gunwale', [declareRollbackCheck]),
];

export function emptyProgram(): Command {
  return new Command('gunwale')
    .description('A Kubernetes control plane on Cloudflare Workers.')
    .version(manifest.version)
    .enablePositionalOptions();
}

/** Follows the last declaration. */
export function finishProgram(program: Command): Command {
  groupByTask(program);
  shortenHelp(program);
  addSuggestions(program);
  return program;
}

export function declareClientCommands(program: Command): void {
  declareCredential(program);
  for (const declare of [...managementCommands, declareQuota, declareUsage]) declare(program);
  declareDoctor(program);
  addReplicas(
    program.command('replicas').description('list, replace, recover or abandon Raft replicas, or transfer leadership'),
  );
  declareVersion(program);
  declareCompletion(program);
}

function addReplicas(command: Command): void {
  withClusterFlags(command)
    .argument('[action]', 'list (default), replace, transfer, recover or abandon')
    .argument('[id]', 'the replica to replace or to abandon as lost, or the new leader')
    .option('--shard <name>', 'the Raft group (main)')
    .option('--yes', 'recover without asking for confirmation')
    .option('--dry-run', 'with recover: say what would be lost; nothing is changed')
    .action(async () => {
      process.exitCode = await (await import('./replicas/replicas.ts')).replicas(command.args, command.opts());
    });
}

function withClusterFlags(command: Command): Command {
  return withTargetFlags(command)
    .option('--cluster <name>', "the cluster (default, or the kubeconfig's own)", clusterName)
    .addOption(outputOption());
}
