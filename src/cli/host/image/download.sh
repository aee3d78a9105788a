#!/bin/bash
# Downloads the node's programs from their releases, and verifies each. The Containerfile's arguments say which.
# usage: download.sh FOLDER
set -euo pipefail
folder=$1
arch=$(dpkg --print-architecture)
case $arch in
  amd64 | arm64) ;;
  *)
    echo "Nodes run on amd64 and arm64, not on $arch." >&2
    exit 1
    ;;
esac
cat "${0%/*}/authorities.crt" >>/etc/ssl/certs/ca-certificates.crt

# usage: download PROJECT FILE BITS
download() {
  local url=$1_URL checksum=$1_SHA$3_${arch^^}
  curl --fail --show-error --silent --location --retry 2 --output /tmp/download "${!url}/$2"
  echo "${!checksum}  /tmp/download" | "sha$3sum" --check --status || {
    echo "E: The checksum of $2 did NOT match." >&2
    exit 1
  }
}

mkdir "$folder"
download CONTAINERD "containerd-$CONTAINERD_VERSION-linux-$arch.tar.gz" 256
tar -xzf /tmp/download -C "$folder" --no-same-owner --strip-components=1 bin/containerd bin/containerd-shim-runc-v2 bin/ctr
download RUNC "runc.$arch" 256
install /tmp/download "$folder/runc"
download KUBERNETES "kubernetes-node-linux-$arch.tar.gz" 512
tar -xzf /tmp/download -C "$folder" --no-same-owner --strip-components=3 \
  kubernetes/node/bin/kubelet kubernetes/node/bin/kube-proxy
rm /tmp/download
