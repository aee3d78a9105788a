#!/bin/bash
# Runs a command in a test node's namespaces and cgroups, with the node's environment.
# usage: enter.sh NODE_FOLDER COMMAND...
set -euo pipefail
folder=$1
shift
mapfile -t environment <"$folder/environment"
while read -r cgroup; do echo $$ >"$cgroup/cgroup.procs"; done <"$folder/cgroups"
exec nsenter --target "$(<"$folder/pid")" --net --mount --pid --cgroup --ipc --uts env -i "${environment[@]}" "$@"
