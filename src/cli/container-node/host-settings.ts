/** Applies what the person who runs the host has given its nodes: folders, registries and CA certificates. */
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { UsageError } from '../../local/usage.ts';
import { runCommand } from './daemons.ts';
import { type NodeConfiguration, type Registry, stagedMount } from './protocol.ts';
import { CONTAINERD_OVERRIDES } from './surroundings.ts';

const TRUSTED_AUTHORITIES = '/etc/ssl/certs/ca-certificates.crt';
/** The paths that were created for mounts, each ended by a zero byte. */
const MOUNT_POINTS = '/var/lib/gunwale-mount-points';
const REGISTRY_FOLDER = '/etc/containerd/certs.d';

/** containerd's `hosts.toml` for one registry. It tries the URLs in order, and then the registry itself. */
export function hostsFile(registries: readonly Registry[]): string {
  const section = ({ url }: Registry): string[] => [
    `[host.${JSON.stringify(url)}]`,
    'capabilities = ["pull", "resolve"]',
    // Otherwise it appends /v2.
    `override_path = ${new URL(url).pathname.split('/').includes('v2')}`,
  ];
  return `${registries.flatMap(section).join('\n')}\n`;
}

function writeRegistries(registries: readonly Registry[]): void {
  if (registries.length > 0 && !existsSync(CONTAINERD_OVERRIDES))
    throw new UsageError('its image is too old for --node-registry. Build it again with "gunwale image build"');
  for (const [name, own] of Map.groupBy(registries, (registry) => registry.name)) {
    mkdirSync(`${REGISTRY_FOLDER}/${name}`, { recursive: true });
    writeFileSync(`${REGISTRY_FOLDER}/${name}/hosts.toml`, hostsFile(own));
  }
}

/** Those of the last start would stay in the volume, and pass for the user's files. One with content is the user's. */
function removeMountPoints(): void {
  if (!existsSync(MOUNT_POINTS)) return;
  for (const path of readFileSync(MOUNT_POINTS, 'utf8').split('\0').toReversed()) {
    const found = path === '' ? undefined : statSync(path, { throwIfNoEntry: false });
    if (found?.isDirectory() && readdirSync(path).length === 0) rmdirSync(path);
    else if (found?.isFile() && found.size === 0) rmSync(path);
  }
  rmSync(MOUNT_POINTS);
}

function createMountPoint(path: string, isFolder: boolean): void {
  if (existsSync(path)) {
    if (statSync(path).isDirectory() === isFolder) return;
    const [needed, found] = isFolder ? ['folder', 'file'] : ['file', 'folder'];
    throw new UsageError(
      `--node-mount needs a ${needed} at ${path}, where the node has a ${found}. Choose another path`,
    );
  }
  createMountPoint(dirname(path), true);
  appendFileSync(MOUNT_POINTS, `${path}\0`);
  if (isFolder) mkdirSync(path);
  else writeFileSync(path, '');
}

export async function applyHostSettings({ mounts, registries, authorities }: NodeConfiguration): Promise<void> {
  appendFileSync(TRUSTED_AUTHORITIES, authorities);
  writeRegistries(registries);
  // After the writes above, so that they cannot change the host's files.
  removeMountPoints();
  for (const [index, { path }] of mounts.entries()) {
    createMountPoint(path, statSync(stagedMount(index)).isDirectory());
    await runCommand('mount', ['--rbind', stagedMount(index), path]);
  }
}
