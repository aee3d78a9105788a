#!/bin/sh
# Keeps a kubelet in this mount namespace from changing the machine's kernel settings. It needs a tmpfs on /run.
set -eu

# The kernel mounts proc and sysfs for a pod with hostUsers: false only if a mount of each has nothing hidden.
mkdir -m 700 /run/uncovered
mount --mkdir -t proc proc /run/uncovered/proc
mount --mkdir -t sysfs sysfs /run/uncovered/sys 2>/dev/null || true

# In a user namespace it can fail, and the machine's files are not writable anyway.
mount -o remount,bind,ro /sys 2>/dev/null || ! grep -q ' 4294967295$' /proc/self/uid_map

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
