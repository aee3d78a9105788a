#!/bin/bash
# Loads the node image into all engines of a guest's root folder. Emulated, that takes ten minutes for each.
# usage: unshare --mount --net --pid --fork guest-images.sh ROOT
set -euo pipefail
export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root TMPDIR=/tmp
root=$1
mount --bind "$root" "$root"
mount -t proc proc "$root/proc"
mount -t tmpfs tmpfs "$root/run"
mount --rbind /dev "$root/dev"
mount --rbind /sys "$root/sys"
cd "$root"
pivot_root . mnt
hash -r
useradd --create-home --uid 1000 ann
install -d -o ann /run/user/1000
chmod 644 /node-image.tar

# usage: load_into_docker COMMAND...   the command that starts the daemon
load_into_docker() {
  "$@" --bridge=none --iptables=false --ip6tables=false --storage-driver=overlay2 >/run/dockerd.log 2>&1 &
  until docker ps >/dev/null 2>&1; do
    kill -0 $! || { tail /run/dockerd.log >&2; exit 1; }
    sleep 1
  done
  docker load --quiet --input /node-image.tar
  kill $!
  wait
}

podman load --quiet --input /node-image.tar
load_into_docker dockerd

as_ann=(setpriv --reuid=ann --regid=ann --init-groups env HOME=/home/ann USER=ann XDG_RUNTIME_DIR=/run/user/1000)
"${as_ann[@]}" podman load --quiet --input /node-image.tar
DOCKER_HOST=unix:///run/user/1000/docker.sock load_into_docker "${as_ann[@]}" rootlesskit --copy-up=/run \
  sh -c 'rm -f /run/docker /run/containerd; exec dockerd --rootless "$@"' sh
rm /node-image.tar
