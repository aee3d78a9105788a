import { accessSync, constants } from 'node:fs';
import { succeeds } from '../runner/execute.ts';
import { program, type Requirement } from '../runner/requirements.ts';
import { CONTROLLERS, ownCgroup } from './cgroups.ts';

const MOUNT_OVERLAY = `folder=$(mktemp -d); trap 'rm -r "$folder"' EXIT; cd "$folder"; mkdir a b c
unshare --net --mount --pid --cgroup --fork --mount-proc mount -t overlay overlay -o lowerdir=a,upperdir=b,workdir=c a`;

function hasWritableCgroups(): boolean {
  try {
    for (const controller of CONTROLLERS) accessSync(ownCgroup(controller) ?? '', constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

const containers: Requirement = {
  name: 'a machine that can run containers (root on Linux x64, namespaces, overlayfs, cgroup v1)',
  programs: ['ldd', 'nsenter'],
  met: () =>
    process.arch === 'x64' && process.getuid?.() === 0 && hasWritableCgroups() && succeeds(['sh', '-c', MOUNT_OVERLAY]),
};

export const nodeRequirements: readonly Requirement[] = [
  containers,
  ...['apt-get', 'dpkg', 'micromamba', 'go', 'gcc', 'pkg-config'].map(program),
];
