#!/usr/bin/env bash
# Runs functions of Kubernetes' kubectl suite (test/cmd in the Go module k8s.io/kubernetes), one at a time, against a
# disposable server. The kubeconfig must be a cluster administrator's. Run both through test/runner/network.sh.
#
# usage: run.sh [OPTION]... KUBECONFIG [FUNCTION]...
#   FUNCTION            such as run_pod_tests or pod; "inline" is the checks outside any function. Default: all
#   --with-controllers  run kube-controller-manager too; most functions wait for a namespace to be deleted
#   --timeout SECONDS   for each function (default 300)
#   --logs DIR          keep each function's output there (default: a temporary folder, kept after a failure)
#   --write FILE        save the names of the functions that passed
#   --proxy             use tokenproxy even if the server accepts admin-token
#   --list              print the functions' names
#
# The suite expects the Service range 10.0.0.0/24, and the module's hack/testdata/ca/ca.crt as a client CA.
set -uo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
reference=$here/../../reference
source "$reference/lib.sh"

fail() {
  echo "$1" >&2
  exit 2
}

controllers= limit=300 logs= write= use_proxy= list=
while [[ ${1-} == --* ]]; do
  case $1 in
    --with-controllers) controllers=1 ;;
    --timeout) limit=$2; shift ;;
    --logs) logs=$2; shift ;;
    --write) write=$2; shift ;;
    --proxy) use_proxy=1 ;;
    --list) list=1 ;;
    *) fail "unknown option $1" ;;
  esac
  shift
done

kube=$("$reference/build.sh" --source) || exit 2
all=$(
  grep -oE '^ *record_command run_[A-Za-z0-9_]+' "$kube/test/cmd/legacy-script.sh" | awk '!seen[$2]++ {print $2}'
  echo inline
)
[ -z "$list" ] || { echo "$all"; exit; }
[ $# -gt 0 ] || fail "usage: run.sh [OPTION]... KUBECONFIG [FUNCTION]..."
kubeconfig=$(realpath "$1")
shift
functions=()
for name in "$@"; do
  for candidate in "$name" "run_${name}_tests" "run_kubectl_${name}_tests" "run_$name"; do
    grep -qx "$candidate" <<<"$all" && functions+=("$candidate") && continue 2
  done
  fail "no function $name"
done
[ ${#functions[@]} -gt 0 ] || mapfile -t functions <<<"$all"
"$reference/build.sh" kubectl kubectl-convert tokenproxy ${controllers:+kube-controller-manager} || exit 2
SUITES_BIN=$("$reference/build.sh" --paths | sed -n 1p)

work=$(mktemp -d)
logs=${logs:-$work/logs}
mkdir -p "$logs" "$work/tmp"
logs=$(realpath "$logs")
admin=(env HOME="$work" "$SUITES_BIN/kubectl" --kubeconfig "$kubeconfig")
pids=() running= keep_logs=1

finish() {
  [ -z "$running" ] || kill -- "-$running" 2>/dev/null
  for pid in ${pids[@]+"${pids[@]}"}; do kill "$pid" 2>/dev/null; done
  [[ -n $keep_logs && $logs == "$work"/* ]] || rm -rf "$work"
}
trap finish EXIT
trap 'exit 130' INT TERM

# The tests write to the current folder, and Go's module cache is read-only. The fixtures are copied, not linked,
# because a module does not keep the executable bit of their plugins.
create_source_tree() {
  mkdir -p "$1/_output/bin" "$1/test"
  for entry in "$kube"/* "$kube"/test/*; do
    [[ $entry == */test || $entry == */fixtures ]] || ln -s "$entry" "$1${entry#"$kube"}"
  done
  cp -r "$kube/test/fixtures" "$1/test/"
  chmod -R u+w "$1/test/fixtures"
  find "$1/test/fixtures/pkg/kubectl/plugins" -type f \
    -exec sh -c 'head -c2 "$1" | grep -q "#!" && chmod +x "$1"' - {} \;
  ln -s "$SUITES_BIN/kubectl" "$SUITES_BIN/kubectl-convert" "$1/_output/bin/"
}

accepts_admin_token() {
  curl -skf -o /dev/null -H 'Authorization: Bearer admin-token' "https://127.0.0.1:$1/api/v1/namespaces/kube-system"
}

# Sets `port` to one on 127.0.0.1 that accepts admin-token. Through tokenproxy, run_exec_credentials_tests cannot pass:
# it needs client certificates.
choose_port() {
  if [[ -z $use_proxy && $server =~ ^https://(127\.0\.0\.1|localhost):([0-9]+)/?$ ]]; then
    port=${BASH_REMATCH[2]} route=direct
    accepts_admin_token "$port" && return
  fi
  "$SUITES_BIN/tokenproxy" --kubeconfig "$kubeconfig" >"$work/port" 2>"$logs/tokenproxy.log" &
  pids+=($!)
  for _ in $(seq 50); do
    [ -s "$work/port" ] && break
    sleep 0.1
  done
  port=$(cat "$work/port") route=tokenproxy
  [ -n "$port" ] || fail "tokenproxy did not start; see $logs/tokenproxy.log"
}

create_node() {
  "${admin[@]}" get node 127.0.0.1 >/dev/null 2>&1 || "${admin[@]}" create -f - >/dev/null <<'NODE'
{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "127.0.0.1", "annotations": {"save-managers": "true"}},
 "status": {"capacity": {"memory": "1Gi"}}}
NODE
}

# Deletes what a failed function may have left, so that it does not fail later ones.
clean_up() {
  local kubectl=("${admin[@]}" --request-timeout=20s) wait=false
  [ -z "$controllers" ] || wait=true
  "${kubectl[@]}" get namespaces -o name | grep -vxF "$initial_namespaces" |
    xargs -r timeout 30 "${admin[@]}" delete --wait="$wait"
  "${kubectl[@]}" delete crd,pv,storageclass,csr,validatingwebhookconfigurations,mutatingwebhookconfigurations \
    --all --wait=false
  "${kubectl[@]}" delete rc,deploy,rs,sts,ds,job,cronjob,pod,pvc,hpa,pdb,cm,secret,role,rolebinding -n default \
    --all --wait=false --force --grace-period=0
  "${kubectl[@]}" delete svc -n default -l 'component!=apiserver' --wait=false
  "${kubectl[@]}" get clusterrole,clusterrolebinding -l '!kubernetes.io/bootstrapping' -o name | grep -v '/system:' |
    xargs -r "${kubectl[@]}" delete --wait=false
} >/dev/null 2>&1

# Each function gets a process group, so that whatever it leaves running can be ended.
run_function() {
  SUITE_ROOT=$work/kube SUITE_FUNCTION=$1 SUITE_PATIENCE=${controllers:+20} SECURE_API_PORT=$port \
    TMPDIR=$work/tmp TERM=${TERM:-dumb} LANG=C \
    setsid timeout -k 5 "$limit" bash "$here/function.sh" >"$logs/$1.log" 2>&1 </dev/null &
  running=$!
  wait "$running"
  local code=$?
  kill -- "-$running" 2>/dev/null
  running=
  return $code
}

create_source_tree "$work/kube"
server=$("${admin[@]}" config view --minify -o 'jsonpath={.clusters[0].cluster.server}')
choose_port
openssl s_client -connect "127.0.0.1:$port" </dev/null 2>/dev/null | openssl x509 >"$work/tmp/apiserver.crt" 2>/dev/null
create_node || fail "could not create the node 127.0.0.1"
[ -z "$controllers" ] || start_controller_manager "$kubeconfig" "$kube" "$logs" || exit 2
initial_namespaces=$("${admin[@]}" get namespaces -o name)

echo "server $server ($route), ${#functions[@]} functions${controllers:+, with kube-controller-manager}"
passed=() begin=$SECONDS
for name in "${functions[@]}"; do
  start=$SECONDS
  run_function "$name"
  case $? in
    0) verdict=pass; passed+=("$name") ;;
    124) verdict='FAIL (timeout)' ;;
    *) verdict=FAIL ;;
  esac
  printf '%-14s %4ds  %s\n' "$verdict" $((SECONDS - start)) "$name"
  [ "$verdict" = pass ] || clean_up
done
[ -z "$write" ] || printf '%s\n' "${passed[@]}" >"$write"
echo "passed ${#passed[@]} of ${#functions[@]} in $((SECONDS - begin)) s"
[ ${#passed[@]} -eq ${#functions[@]} ] || { echo "logs: $logs"; exit 1; }
keep_logs=
