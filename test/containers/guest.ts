/** A virtual machine with Debian's kernel, Docker and Podman, on cgroup v2. It is emulated, so it needs no KVM. */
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
];
/** The real script comes with each boot, so that changing it needs no new disk. */
const STUB = `#!/bin/bash
export PATH=/usr/local/bin:/usr/sbin:/usr/bin HOME=/root
mount -t sysfs sysfs /sys
modprobe qemu_fw_cfg
cp /sys/firmware/qemu_fw_cfg/by_name/opt/init/raw /root/init.sh
exec bash /root/init.sh
`;
const IMAGE = imageWith('1.34');
const FOLDER = cachePath('guest', IMAGE, ...PACKAGES, STUB, ...sources('../containers/guest-images.sh'));

/** Needs the network, and the node image. */
export function buildGuest(): Promise<void> {
  return cached(FOLDER, async (folder) => {
    const root = join(folder, 'root');
    await bootstrapDebian(root, [
      `--include=${PACKAGES}`,
      // The kernel boots from NVMe without one.
      '--essential-hook=ln -s /bin/true "$1/usr/local/sbin/update-initramfs"',
    ]);
    writeFileSync(join(root, 'init'), STUB, { mode: 0o755 });
    await podman('save', `--output=${join(root, 'node-image.tar')}`, IMAGE);
    const script = join(import.meta.dirname, 'guest-images.sh');
    await run(['unshare', '--mount', '--net', '--pid', '--fork', 'bash', script, root]);
    renameSync(
      join(root, 'boot', readdirSync(join(root, 'boot')).find((name) => name.startsWith('vmlinuz'))!),
      join(folder, 'kernel'),
    );
    await run(['mkfs.ext4', '-q', '-d', root, join(folder, 'disk'), '8G']);
    rmSync(root, { recursive: true });
  });
}

/** The guest reaches this machine's loopback at 10.0.2.2, and leaves its disk unchanged. */
export const guestCommand = (engine: string, kubeconfig: string): string[] => [
  // With two emulated processors, the kernel can panic while it patches its own code.
  ...['qemu-system-x86_64', '-accel', 'tcg', '-cpu', 'max', '-smp', '1', '-m', '4G', '-nographic', '-no-reboot'],
  ...['-kernel', join(FOLDER, 'kernel')],
  ...['-append', `console=ttyS0 quiet root=/dev/nvme0n1 rootwait rw init=/init ENGINE=${engine} NODE_IMAGE=${IMAGE}`],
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
