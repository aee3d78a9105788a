/** Sets or derives what a node would otherwise inherit from the machine and the engine. */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { UsageError } from '../../local/usage.ts';
import { nameServersOf } from './address-clashes.ts';
import { failureOf, runCommand, warn } from './daemons.ts';
import type { HostMount } from './protocol.ts';
import { wrapRunc } from './read-only.ts';

/** The image of 0.4.0 lacks it. */
export const CONTAINERD_OVERRIDES = '/etc/containerd/conf.d';
const INTERFACE_SETTINGS = '/proc/sys/net/ipv4/conf';
/** A new network namespace copies these from the machine. Other values than the kernel's 0 can cut pods off. */
const ARP_AND_ROUTING = ['arp_announce', 'arp_filter', 'arp_ignore', 'rp_filter'];
const FIRMWARE_UUID = '/sys/class/dmi/id/product_uuid';
const POD_MTU = 1500;
const OVERLAY_PROBE = '/var/lib/gunwale-overlay-probe';

const readLine = (path: string): string => readFileSync(path, 'utf8').trim();

/** As with a rootless engine, or an engine in an unprivileged system container. */
export const isInUserNamespace = (): boolean => !/^0 +0 +4294967295$/.test(readLine('/proc/self/uid_map'));

export const nameServers = (): string[] => nameServersOf(readFileSync('/etc/resolv.conf', 'utf8'));

/** The kubelet reports the firmware's id as `systemUUID`, by which some programs tell nodes apart. */
export async function setSystemUuid(machineId: string): Promise<void> {
  if (!existsSync(FIRMWARE_UUID)) return;
  const path = '/run/system-uuid';
  writeFileSync(path, `${machineId.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')}\n`);
  const failure = await failureOf('mount', ['--bind', path, FIRMWARE_UUID]);
  if (failure !== undefined) warn(`it shares its systemUUID with the machine: ${failure}`);
}

export async function prepareNetwork(): Promise<void> {
  for (const name of readdirSync(INTERFACE_SETTINGS))
    for (const setting of ARP_AND_ROUTING) writeFileSync(`${INTERFACE_SETTINGS}/${name}/${setting}`, '0');
  const failure = await failureOf('iptables', ['--wait', '-t', 'nat', '-S']);
  if (failure !== undefined)
    throw new UsageError(
      `the engine's kernel offers no NAT (${failure}). On its machine, run "sudo modprobe -a nf_tables nft_compat nft_chain_nat"`,
    );
  await fitPacketSize();
}

/** Behind a VPN the engine's network carries smaller packets than the pods', and large responses would never arrive. */
async function fitPacketSize(): Promise<void> {
  const path = '/sys/class/net/eth0/mtu';
  if (!existsSync(path) || Number(readLine(path)) >= POD_MTU) return;
  const rule = ['-p', 'tcp', '--tcp-flags', 'SYN,RST', 'SYN', '-j', 'TCPMSS', '--clamp-mss-to-pmtu'];
  const failure = await failureOf('iptables', ['--wait', '-t', 'mangle', '-A', 'FORWARD', ...rule]);
  if (failure !== undefined)
    warn(`its network's MTU is ${readLine(path)}, and pods may lose larger packets: ${failure}`);
}

/** The kubelet exits without these. An engine passes on the machine's devices, but not the links to them. */
export function linkDevices(dev = '/dev', sys = '/sys'): void {
  const link = (target: string, path: string): void => {
    if (existsSync(target) && !existsSync(path)) symlinkSync(target, path);
  };
  link(`${dev}/null`, `${dev}/kmsg`);
  mkdirSync(`${dev}/mapper`, { recursive: true });
  // For Btrfs on LUKS or LVM, it looks up the device of its folder by that name.
  for (const device of readdirSync(dev).filter((name) => /^dm-\d+$/.test(name))) {
    const name = `${sys}/block/${device}/dm/name`;
    if (existsSync(name)) link(`${dev}/${device}`, `${dev}/mapper/${readLine(name)}`);
  }
}

async function hasOverlays(): Promise<boolean> {
  const [lower, upper, work] = ['lower', 'upper', 'work'].map((name) => `${OVERLAY_PROBE}/${name}`);
  for (const folder of [lower!, upper!, work!]) mkdirSync(folder, { recursive: true });
  const options = `lowerdir=${lower},upperdir=${upper},workdir=${work}`;
  const isMounted = (await failureOf('mount', ['-t', 'overlay', '-o', options, 'overlay', lower!])) === undefined;
  if (isMounted) await runCommand('umount', [lower!]);
  rmSync(OVERLAY_PROBE, { recursive: true });
  return isMounted;
}

/** Returns the snapshotter. */
export async function configureContainerd(mounts: readonly HostMount[]): Promise<string> {
  if (!existsSync(CONTAINERD_OVERRIDES)) return 'overlayfs';
  const snapshotter = (await hasOverlays()) ? 'overlayfs' : 'native';
  if (snapshotter === 'native')
    warn("the file system of the engine's volumes has no overlays, so each container takes a full copy of its image.");
  const runc = wrapRunc(mounts.map((mount) => ({ ...mount, path: realpathSync(mount.path) })));
  const lines = [
    'version = 3',
    '[plugins."io.containerd.cri.v1.images"]',
    `snapshotter = "${snapshotter}"`,
    '[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc.options]',
    // Each container would take one of the 200 keys that the kernel allows a user.
    `NoNewKeyring = ${isInUserNamespace()}`,
    ...(runc === undefined ? [] : [`BinaryName = "${runc}"`]),
  ];
  writeFileSync(`${CONTAINERD_OVERRIDES}/00-derived.toml`, `${lines.join('\n')}\n`);
  return snapshotter;
}
