/** A virtual machine with Debian's kernel, systemd, Docker and Podman, on cgroup v2. It is emulated, so it needs no KVM. */
import { readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { clientFile } from '../../src/local/project.ts';
import { cached, cachePath, sources } from '../node/programs.ts';
import { run } from '../node/run.ts';
import { bootstrapDebian, imageWith } from './node-image.ts';
import { podman } from './podman.ts';

const PACKAGES = [
  'docker.io',
  'docker-cli',
  'podman',
  'nftables',
  'iptables',
  'iproute2',
  'kmod',
  'mount',
  'socat',
  'linux-image-cloud-amd64',
  ...['systemd', 'dbus', 'dbus-user-session', 'libpam-systemd'],
  ...['uidmap', 'passt', 'slirp4netns', 'rootlesskit', 'procps'],
];
/** The real script comes with each boot, so that changing it needs no new disk. */
const UNIT = `[Unit]
Wants=dbus.service systemd-logind.service
After=dbus.service systemd-logind.service
[Service]
Environment=HOME=/root
PassEnvironment=ENGINE ACCOUNT NODE_IMAGE
ExecStart=bash -ec 'modprobe qemu_fw_cfg; cp /sys/firmware/qemu_fw_cfg/by_name/opt/init/raw /root/init.sh; exec bash /root/init.sh'
StandardOutput=tty
TTYPath=/dev/ttyS0
`;
const IMAGE = imageWith('1.34');
const FOLDER = cachePath('guest', IMAGE, ...PACKAGES, UNIT, ...sources('../containers/guest-images.sh'));

/** Needs the network, and the node image. */
export function buildGuest(): Promise<void> {
  return cached(FOLDER, async (folder) => {
    const root = join(folder, 'root');
    await bootstrapDebian(root, [
      `--include=${PACKAGES}`,
      // The kernel boots from NVMe without one.
      '--essential-hook=ln -s /bin/true "$1/usr/local/sbin/update-initramfs"',
    ]);
    writeFileSync(join(root, 'etc/systemd/system/guest.service'), UNIT);
    await podman('save', `--output=${join(root, 'node-image.tar')}`, IMAGE);
    const script = join(import.meta.dirname, 'guest-images.sh');
    await run(['unshare', '--mount', '--net', '--pid', '--fork', 'bash', script, root]);
    renameSync(
      join(root, 'boot', readdirSync(join(root, 'boot')).find((name) => name.startsWith('vmlinuz'))!),
      join(folder, 'kernel'),
    );
    await run(['mkfs.ext4', '-q', '-d', root, join(folder, 'disk'), '12G']);
    rmSync(root, { recursive: true });
  });
}

const KERNEL_ARGUMENTS =
  'console=ttyS0 quiet mitigations=off root=/dev/nvme0n1 rootwait rw init=/usr/lib/systemd/systemd systemd.unit=guest.service';

/** The guest reaches this machine's loopback at 10.0.2.2, and leaves its disk unchanged. */
export const guestCommand = (engine: string, account: string, kubeconfig: string): string[] => [
  // With two emulated processors, the kernel can panic while it patches its own code.
  ...['qemu-system-x86_64', '-accel', 'tcg', '-cpu', 'max', '-smp', '1', '-m', '4G', '-nographic', '-no-reboot'],
  ...['-uuid', '11111111-2222-3333-4444-555555555555'],
  ...['-kernel', join(FOLDER, 'kernel')],
  ...['-append', `${KERNEL_ARGUMENTS} ENGINE=${engine} ACCOUNT=${account} NODE_IMAGE=${IMAGE}`],
  ...[
    '-drive',
    `file=${join(FOLDER, 'disk')},format=raw,if=none,id=disk,snapshot=on`,
    '-device',
    'nvme,drive=disk,serial=1',
  ],
  ...['-fw_cfg', `name=opt/init,file=${join(import.meta.dirname, 'guest-init.sh')}`],
  ...['-nic', 'user,model=virtio-net-pci,ipv6=off'],
  ...[
    '-drive',
    `file=${clientFile},format=raw,if=virtio,readonly=on`,
    '-fw_cfg',
    `name=opt/kubeconfig,file=${kubeconfig}`,
  ],
];
