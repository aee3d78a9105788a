#!/bin/sh
# Runs a command in a new network namespace with no route out, so that a server under test cannot reach the Service,
# pod and node addresses that tests name. Needs Linux, util-linux, iproute2, and root or unprivileged user namespaces.
# usage: network.sh COMMAND...
set -eu
user=
[ "$(id -u)" -eq 0 ] || user=--map-root-user
# Pod proxies and EndpointSlices reject loopback addresses, so test backends also get one from RFC 2544's range.
exec unshare $user --net sh -ec '
  ip() { env PATH="$PATH:/usr/sbin:/sbin" ip "$@"; }
  ip link set lo up
  ip link add test0 type veth peer name test1
  ip address add 198.18.0.1/32 dev test0
  ip link set test0 up
  ip link set test1 up
  exec "$@"' network.sh "$@"
