#!/usr/bin/env bash
# The reference with its controller manager, scheduler and fake nodes. Prints "Ready", and runs until it is interrupted.
# usage: cluster.sh DIR PORT NODES   The kubeconfig is DIR/admin.kubeconfig.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
dir=$1; pids=()
{ read -r bin; read -r module; } < <("$here/build.sh" --paths)
. "$here/lib.sh"
trap 'kill "${pids[@]}" 2>/dev/null || :; "$here/reference.sh" down "$dir"' EXIT
kubeconfig=$("$here/reference.sh" up "$dir" "$2" rbac)
SUITES_BIN=$bin
SERVICE_ACCOUNT_KEY=$dir/sa.key start_controller_manager "$kubeconfig" "$(cd "$module" && go list -m -f '{{.Dir}}' k8s.io/kubernetes)" "$dir"
start_scheduler "$kubeconfig" "$dir"
start_fakenodes "$kubeconfig" "$3" "$dir"
echo Ready
wait
