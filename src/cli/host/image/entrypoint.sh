#!/bin/bash
# Prepares the container, and runs the program that the host sends. Standard input carries the program's size on a line,
# the program, its configuration on a line, and then the host's connections. The node stops when that input ends.
set -euo pipefail

fail() {
  echo "gunwale: $1" >&2
  exit 1
}

mount --make-rprivate / 2>/dev/null || fail 'the container is not privileged'
# Podman mounts volumes with nosuid and nodev. A rootless engine cannot lift the flags of the machine's own mount.
for flag in suid dev exec; do mount -o "remount,bind,$flag" /var 2>/dev/null || true; done
if findmnt --noheadings --output OPTIONS /var | grep -qw noexec; then
  fail "the engine's volumes are on a file system that is mounted with noexec. Move its storage to another one"
fi
bash "${0%/*}/keep-files.sh"
cd /
sh "${0%/*}/protect-host.sh"
mount --make-rshared /
echo 1 >/proc/sys/net/ipv4/ip_forward

# Pods inherit it. Some engines pass on a billion, for which MySQL and HAProxy allocate gigabytes.
[ "$(ulimit -Hn)" -le 1048576 ] || ulimit -n 1048576

# On cgroup v2, only a cgroup without processes can pass its controllers on.
if [ -f /sys/fs/cgroup/cgroup.controllers ]; then
  mkdir -p /sys/fs/cgroup/init
  mapfile -t processes </sys/fs/cgroup/cgroup.procs
  for process in "${processes[@]}"; do echo "$process" >/sys/fs/cgroup/init/cgroup.procs; done
  read -ra controllers </sys/fs/cgroup/cgroup.controllers
  for controller in cpu memory pids; do
    [[ " ${controllers[*]} " = *" $controller "* ]] || fail "the cgroup controller $controller is not delegated to it"
  done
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
# /tmp is on the volume.
export TMPDIR=/run/gunwale
exec node --max-semi-space-size=2 /run/gunwale/gunwale.cjs container-node /run/gunwale/node.json 3<&0 4>&1 </dev/null >&2
