#!/bin/bash
# A service of the virtual machine: a node host on cgroup v2. The kernel's command line sets ENGINE and ACCOUNT.
set -euo pipefail
trap 'echo "The guest has ended."; echo o >/proc/sysrq-trigger; sleep 60' EXIT
modprobe -a virtio_pci virtio_net virtio_blk overlay tun
ip link set eth0 up
ip address add 10.0.2.15/24 dev eth0
ip route add default via 10.0.2.2
echo 'nameserver 10.0.2.3' >/etc/resolv.conf
# fw_cfg takes minutes for a file of this size. The disk pads it with zeros.
tr -d '\0' </dev/vda >/usr/local/bin/gunwale.cjs
install -m 644 /sys/firmware/qemu_fw_cfg/by_name/opt/kubeconfig/raw /kubeconfig
# As some VPN clients do. Every new network namespace inherits it.
echo 2 >/proc/sys/net/ipv4/conf/all/arp_ignore
# For a server on loopback, which nodes reach through the relay.
socat TCP-LISTEN:6443,bind=127.0.0.1,fork,reuseaddr TCP:10.0.2.2:6443 &

as_user=()
if [ "$ACCOUNT" != root ]; then
  systemctl start user@1000.service
  as_user=(setpriv --reuid=ann --regid=ann --init-groups env HOME=/home/ann USER=ann XDG_RUNTIME_DIR=/run/user/1000
    DBUS_SESSION_BUS_ADDRESS=unix:path=/run/user/1000/bus DOCKER_HOST=unix:///run/user/1000/docker.sock)
  # As in a terminal of the user's session, with what systemd delegates by default.
  scope=(systemd-run --user --scope --quiet)
fi
if [ "$ENGINE" = docker ]; then
  if [ "$ACCOUNT" = root ]; then
    systemctl start docker.service
  else
    "${as_user[@]}" systemd-run --user --quiet --property=Delegate=yes /usr/share/docker.io/contrib/dockerd-rootless.sh
  fi
  until "${as_user[@]}" docker ps >/dev/null 2>&1; do sleep 1; done
fi

settings() { cat /proc/sys/kernel/panic /proc/sys/vm/overcommit_memory /proc/sys/net/ipv4/conf/all/arp_ignore | xargs; }
count() { "${as_user[@]}" "$ENGINE" "$@" --quiet | wc -l; }
echo "Settings: $(settings)"
"${as_user[@]}" "${scope[@]}" node /usr/local/bin/gunwale.cjs node host --kubeconfig /kubeconfig --max-nodes 1 \
  --memory 2Gi --node-engine "$ENGINE" --node-image "$NODE_IMAGE" &
# Each question takes the emulated processor for seconds.
while sleep 20 && kill -0 $!; do
  echo "State: $(count ps --all) containers, $(count volume ls) volumes, settings $(settings)"
done
