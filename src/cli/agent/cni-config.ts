/** The CNI configuration that the agent writes, and how it tells it from those of others. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { writePrivately } from '../../local/files/files.ts';

export const CNI_CONFIG_DIR = '/etc/cni/net.d';
/** A runtime uses the first file by name, so this one does not shadow a network plugin that is installed later. */
export const CNI_CONFIG_FILE = 'zz-gunwale.conflist';

/** `isOwn` compares with this text, so it must still accept the old one after a change. */
function configOf(ranges: readonly string[]): string {
  const ipam = {
    type: 'host-local',
    ranges: ranges.map((subnet) => [{ subnet }]),
    routes: ranges.map((subnet) => ({ dst: subnet.includes(':') ? '::/0' : '0.0.0.0/0' })),
  };
  const plugins = [
    { type: 'ptp', ipMasq: true, ipam },
    { type: 'portmap', capabilities: { portMappings: true } },
  ];
  return `${JSON.stringify({ cniVersion: '1.0.0', name: 'gunwale', plugins }, null, 2)}\n`;
}

/** A file that was edited belongs to the user. */
function isOwn(path: string): boolean {
  const text = readFileSync(path, 'utf8');
  return text === configOf(text.match(/(?<="subnet": ")[^"]+/g) ?? []);
}

/** The paths of the configurations that the agent did not write. */
export function foreignConfigs(dir: string): string[] {
  if (!existsSync(dir)) return [];
  return readdirSync(dir)
    .filter((name) => /\.(conf|conflist|json)$/.test(name))
    .filter((name) => name !== CNI_CONFIG_FILE || !isOwn(join(dir, name)))
    .map((name) => join(dir, name));
}

/** Returns whether the file changed. Throws if the folder has another configuration. */
export function writeCniConfig(dir: string, ranges: readonly string[]): boolean {
  const foreign = foreignConfigs(dir);
  if (foreign.length > 0)
    throw new Error(`the agent did not write ${foreign.join(' and ')}, and leaves that in effect`);
  const [path, text] = [join(dir, CNI_CONFIG_FILE), configOf(ranges)];
  if (existsSync(path) && readFileSync(path, 'utf8') === text) return false;
  mkdirSync(dir, { recursive: true });
  writePrivately(path, text, { flush: true });
  return true;
}

export function removeCniConfig(dir: string): void {
  const path = join(dir, CNI_CONFIG_FILE);
  if (existsSync(path) && isOwn(path)) rmSync(path);
}
