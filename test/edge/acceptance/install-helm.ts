// Installs helm into the rig's cache, from conda-forge or from source, unless one is available.
import { join } from 'node:path';
import { type Command, execute } from '../../runner/execute.ts';
import { findHelm, HELM_PREFIX, HELM_VERSION } from './helm.ts';

const installers: Command[] = [
  ['micromamba', 'create', '-qy', '-p', HELM_PREFIX, '-c', 'conda-forge', `kubernetes-helm=${HELM_VERSION}`],
  ['go', 'install', `helm.sh/helm/v4/cmd/helm@v${HELM_VERSION}`],
];

for (const command of installers) {
  if (findHelm() !== undefined) break;
  const { error } = await execute(command, { env: { GOBIN: join(HELM_PREFIX, 'bin') } });
  if (error !== undefined) console.error(`${command[0]} did not install helm: ${error}`);
}
if (findHelm() === undefined) process.exitCode = 1;
