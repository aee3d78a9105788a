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
mount -o remount,bind,ro /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
for controller; do mount --mkdir -t cgroup -o "$controller" cgroup "/sys/fs/cgroup/$controller"; done

# Sysctls outside net are global. The kubelet wants these values, so it gets files that hold them.
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,ro /proc/sys
while read -r sysctl value; do
  file=$(mktemp -p /run)
  echo "$value" >"$file"
  mount --bind "$file" "/proc/sys/$sysctl"
done <<END
kernel/keys/root_maxbytes 25000000
kernel/keys/root_maxkeys 1000000
kernel/panic 10
kernel/panic_on_oops 1
vm/overcommit_memory 1
vm/panic_on_oom 0
END

# Propagates to pods only: unshare has cut the ties to the machine's mounts.
mount --make-rshared /
echo ready
cat >/dev/null
