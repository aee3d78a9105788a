#!/bin/bash
# Prepares the container, and runs the program that the host sends. Standard input carries the program's size on a line,
# the program, its configuration on a line, and then the host's connections. The node ends when that input ends.
set -euo pipefail

# Podman mounts volumes with nosuid and nodev.
if ! mount -o remount,bind,suid,dev,exec /var; then
  echo 'gunwale: the container is not privileged' >&2
  exit 1
fi
sh "${0%/*}/protect-host.sh"
mount --make-rshared /
echo 1 >/proc/sys/net/ipv4/ip_forward

# On cgroup v2, only a cgroup without processes can pass its controllers on.
if [ -f /sys/fs/cgroup/cgroup.controllers ]; then
  mkdir -p /sys/fs/cgroup/init
  mapfile -t processes </sys/fs/cgroup/cgroup.procs
  for process in "${processes[@]}"; do echo "$process" >/sys/fs/cgroup/init/cgroup.procs; done
  read -ra controllers </sys/fs/cgroup/cgroup.controllers
  echo "${controllers[@]/#/+}" >/sys/fs/cgroup/cgroup.subtree_control
fi

if ! iptables-nft -t nat -S >/dev/null 2>&1; then
  update-alternatives --quiet --set iptables /usr/sbin/iptables-legacy
  update-alternatives --quiet --set ip6tables /usr/sbin/ip6tables-legacy
fi

mkdir -m 700 /run/gunwale
read -r size
head -c "$size" >/run/gunwale/gunwale.cjs
read -r configuration
printf '%s' "$configuration" >/run/gunwale/node.json
exec node --max-semi-space-size=2 /run/gunwale/gunwale.cjs container-node /run/gunwale/node.json 3<&0 4>&1 </dev/null >&2
