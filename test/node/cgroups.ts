import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const CONTROLLERS = ['cpu', 'cpuacct', 'cpuset', 'memory', 'devices', 'freezer', 'blkio', 'pids'];

/** This process's cgroup, if the controller has a v1 hierarchy to itself. */
export function ownCgroup(controller: string): string | undefined {
  const path = new RegExp(`^\\d+:${controller}:(.*)`, 'm').exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
  return path === undefined ? undefined : join('/sys/fs/cgroup', controller, path);
}

/** Creates a cgroup in each hierarchy, below that of this process so that its limits hold. */
export function createCgroups(name: string): string[] {
  return CONTROLLERS.map((controller) => {
    const parent = ownCgroup(controller)!;
    const cgroup = join(parent, name);
    mkdirSync(cgroup);
    // By default a whole node would get as much of a busy CPU as one thread outside it.
    if (controller === 'cpu') writeFileSync(join(cgroup, 'cpu.shares'), '4096');
    if (controller === 'cpuset')
      for (const file of ['cpuset.cpus', 'cpuset.mems'])
        writeFileSync(join(cgroup, file), readFileSync(join(parent, file)));
    return cgroup;
  });
}

/** Removes cgroups and those below them, as soon as their processes have ended. */
export function removeCgroups(cgroups: readonly string[]): void {
  for (let attempt = 0; attempt < 300; attempt++) {
    const left = cgroups.filter(existsSync);
    if (left.length === 0) return;
    if (spawnSync('find', [...left, '-depth', '-type', 'd', '-delete']).status !== 0) spawnSync('sleep', ['0.1']);
  }
  console.error(`Could not remove the cgroups ${cgroups.filter(existsSync).join(', ')}.`);
}
