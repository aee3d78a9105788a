#!/bin/bash
# Loads the node image into both engines of a guest's root folder. Emulated, that takes ten minutes for each.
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
podman load --quiet --input /node-image.tar
dockerd --bridge=none --iptables=false --ip6tables=false --storage-driver=overlay2 >/run/dockerd.log 2>&1 &
until docker ps >/dev/null 2>&1; do
  kill -0 $! || { tail /run/dockerd.log; exit 1; }
  sleep 1
done
docker load --quiet --input /node-image.tar
kill $!
wait
rm /node-image.tar
