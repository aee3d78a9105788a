/** The management commands. Every start loads these modules, so they `import()` what is heavy. */

import type { Command } from 'commander';
import { declareAgent } from './agent/command.ts';
import { backupCommands } from './backup/commands.ts';
import { declareCheck } from './cluster/check.ts';
import { declareCreate } from './cluster/create.ts';
import { declareCredentials } from './cluster/credentials.ts';
import { declareDelete } from './cluster/delete.ts';
import { declareEncrypt } from './cluster/encrypt.ts';
import { declareKubeconfig } from './cluster/kubeconfig.ts';
import { declareRevoke } from './cluster/revoke.ts';
import { declareRotate } from './cluster/rotate.ts';
import { declareGet, declareList } from './cluster/show.ts';
import { declareResume, declareSuspend } from './cluster/suspend.ts';
import { declareUpdate } from './cluster/update.ts';
import { declareConsole } from './console.ts';
import { declareAddons } from './node/addons.ts';
import { declareNodeList, declareNodeRevoke, declareNodeUpdate } from './node/commands.ts';
import { declareNodeToken } from './node/token.ts';
import { declareRootKeyRotate } from './root-key/command.ts';
import { declareRestore, declareSave, declareSnapshotList, declareVerify } from './snapshot/commands.ts';

type Declare = (parent: Command) => void;

const group =
  (name: string, summary: string, commands: Declare[]): Declare =>
  (parent) => {
    const command = parent.command(name).description(summary);
    for (const declare of commands) declare(command);
  };

const clusterCommands: Declare[] = [declareKubeconfig, declareCredentials, declareRevoke, declareRotate];

const snapshotCommands: Declare[] = [declareSave, declareRestore, declareSnapshotList, declareVerify];

export const managementCommands: Declare[] = [
  group('cluster', 'create and manage the clusters of a deployment', [
    declareCreate,
    declareList,
    declareGet,
    declareCheck,
    declareUpdate,
    declareSuspend,
    declareResume,
    declareDelete,
    declareEncrypt,
    ...clusterCommands,
  ]),
  group('node', 'join and manage the nodes of a cluster', [
    declareNodeToken,
    declareAddons,
    declareNodeList,
    declareNodeUpdate,
    declareNodeRevoke,
  ]),
  declareAgent,
  declareConsole,
  group('root-key', "manage the deployment's root key", [declareRootKeyRotate]),
  group('snapshot', 'save and restore snapshots of a cluster', snapshotCommands),
  group('backup', 'back up a whole deployment, and rebuild it', backupCommands),
];
