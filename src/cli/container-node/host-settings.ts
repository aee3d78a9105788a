/** Applies what the person who runs the host has given its nodes: folders, registries and CA certificates. */
import { appendFileSync, existsSync, mkdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { UsageError } from '../../local/usage.ts';
import { runCommand } from './daemons.ts';
import { type NodeConfiguration, type Registry, stagedMount } from './protocol.ts';
import { CONTAINERD_OVERRIDES } from './surroundings.ts';

const TRUSTED_AUTHORITIES = '/etc/ssl/certs/ca-certificates.crt';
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

async function mountAt(staged: string, path: string): Promise<void> {
  const isFolder = statSync(staged).isDirectory();
  mkdirSync(isFolder ? path : dirname(path), { recursive: true });
  if (!isFolder && !existsSync(path)) writeFileSync(path, '');
  await runCommand('mount', ['--rbind', staged, path]);
}

export async function applyHostSettings({ mounts, registries, authorities }: NodeConfiguration): Promise<void> {
  appendFileSync(TRUSTED_AUTHORITIES, authorities);
  writeRegistries(registries);
  // After the writes above, so that they cannot change the host's files.
  for (const [index, path] of mounts.entries()) await mountAt(stagedMount(index), path);
}
