#!/bin/bash
# Process 1 of a test node, in new network, mount, pid, cgroup, ipc and uts namespaces. It hides what a kubelet would
# change on the machine, prints "ready", and ends with its standard input, which ends every container and mount.
# usage: init.sh FOLDER HOSTNAME CGROUP_CONTROLLER...
set -euo pipefail
[ $$ -eq 1 ] || { echo 'init.sh: not in a pid namespace of its own' >&2; exit 2; }
folder=$1 name=$2
shift 2

echo "$name" >/proc/sys/kernel/hostname
mkdir -p "$folder"/{etc,etc-work,lib,log}
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$folder/etc,workdir=$folder/etc-work" /etc
mount --bind "$folder/lib" /var/lib
mount --bind "$folder/log" /var/log
mount -t tmpfs tmpfs /run

umount --lazy /sys
mount -t sysfs sysfs /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
for controller; do mount --mkdir -t cgroup -o "$controller" cgroup "/sys/fs/cgroup/$controller"; done

sh "$(dirname "$0")/../../src/cli/host/image/protect-host.sh"

# Propagates to pods only: unshare has cut the ties to the machine's mounts.
mount --make-rshared /
echo ready
cat >/dev/null
