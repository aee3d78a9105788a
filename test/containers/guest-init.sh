#!/bin/bash
# Process 1 of the virtual machine: a node host on cgroup v2. The kernel's command line sets ENGINE.
set -euo pipefail
trap 'echo "The guest has ended."; echo o >/proc/sysrq-trigger; sleep 60' EXIT
mount -t proc proc /proc
mount -t devtmpfs devtmpfs /dev
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t tmpfs tmpfs /run
mount --mkdir -t devpts devpts /dev/pts
mount --mkdir -t tmpfs tmpfs /dev/shm
ln -s /proc/self/fd /dev/fd
mount --make-rshared /
modprobe -a virtio_pci virtio_net virtio_blk overlay
ip link set lo up
ip link set eth0 up
ip address add 10.0.2.15/24 dev eth0
ip route add default via 10.0.2.2
echo 'nameserver 10.0.2.3' >/etc/resolv.conf
# fw_cfg takes minutes for a file of this size. The disk pads it with zeros.
tr -d '\0' </dev/vda >/usr/local/bin/gunwale.cjs
cp /sys/firmware/qemu_fw_cfg/by_name/opt/kubeconfig/raw /root/kubeconfig

# Docker's nodes get a server on loopback, and so use the relay. Podman's dial the server themselves.
if [ "$ENGINE" = docker ]; then
  socat TCP-LISTEN:6443,bind=127.0.0.1,fork,reuseaddr TCP:10.0.2.2:6443 &
  dockerd >/var/log/dockerd.log 2>&1 &
  until docker ps >/dev/null 2>&1; do
    kill -0 $! || { tail /var/log/dockerd.log; exit 1; }
    sleep 1
  done
fi
echo "Settings: $(cat /proc/sys/kernel/panic /proc/sys/vm/overcommit_memory | xargs)"
node /usr/local/bin/gunwale.cjs node host --kubeconfig /root/kubeconfig --max-nodes 1 --memory 2Gi \
  --node-engine "$ENGINE" --node-image "$NODE_IMAGE" &
while sleep 5; do
  echo "State: $("$ENGINE" ps --all --quiet | wc -l) containers, $("$ENGINE" volume ls --quiet | wc -l) volumes," \
    "settings $(cat /proc/sys/kernel/panic /proc/sys/vm/overcommit_memory | xargs)"
done
