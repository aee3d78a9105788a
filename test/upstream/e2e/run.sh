#!/usr/bin/env bash
# Runs tests of Kubernetes' e2e suite against a disposable server, with kube-controller-manager, kube-scheduler and fake
# nodes, whose pods run nothing. The kubeconfig must be a cluster administrator's. Run both through
# test/runner/network.sh.
#
# usage: run.sh [OPTION]... KUBECONFIG [FOCUS]
#        run.sh [OPTION]... --list [FOCUS]
#   FOCUS                 a regular expression for the tests' names
#   --tests FILE          the names to run (default: expected-passes-RELEASE.txt)
#   --beyond-conformance  FILE may name tests that are not conformance tests
#   --all                 run every conformance test that excluded.txt does not match
#   --json                use JSON instead of protobuf for built-in resources
#   --nodes N             fake nodes (default 3)
#   --procs N             concurrent tests (default 8)
#   --timeout SECONDS     for each test (default 150: a CronJob test waits up to two minutes for its second run)
#   --no-controllers      the server has its own controllers and scheduler
#   --out DIR             for logs and the JSON report (default: a temporary folder)
#   --write FILE          save the names of the tests that passed
#   --list                print the names that would run
# KUBERNETES_VERSION selects the release of the tests and programs, as for build.sh.
# SERVICE_ACCOUNT_KEY names the key with which kube-controller-manager signs service account tokens.
set -uo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
reference=$here/../../reference
source "$reference/lib.sh"

fail() {
  echo "$1" >&2
  exit 2
}

tests= scope='\[Conformance\]' media=application/vnd.kubernetes.protobuf
all= nodes=3 procs=8 limit=150 controllers=1 out= write= list=
while [[ ${1-} == --* ]]; do
  case $1 in
    --tests) tests=$2; shift ;;
    --beyond-conformance) scope=. ;;
    --all) all=1 ;;
    --json) media=application/json ;;
    --nodes) nodes=$2; shift ;;
    --procs) procs=$2; shift ;;
    --timeout) limit=$2; shift ;;
    --no-controllers) controllers= ;;
    --out) out=$2; shift ;;
    --write) write=$2; shift ;;
    --list) list=1 ;;
    *) fail "unknown option $1" ;;
  esac
  shift
done
if [ -z "$list" ]; then
  [ $# -gt 0 ] || fail "usage: run.sh [OPTION]... KUBECONFIG [FOCUS]"
  kubeconfig=$(realpath "$1")
  shift
fi
focus=${1-}
"$reference/build.sh" e2e.test ginkgo kubectl kube-controller-manager kube-scheduler fakenodes || exit 2
kube=$("$reference/build.sh" --source) || exit 2
SUITES_BIN=$("$reference/build.sh" --paths | sed -n 1p)
release=$("$SUITES_BIN/kube-scheduler" --version | grep -o '1\.[0-9]*' | sed -n 1p)
tests=${tests:-$here/expected-passes-$release.txt}

candidates() {
  [ -n "$all" ] || { grep -v '^#' "$tests"; return; }
  "$SUITES_BIN/e2e.test" --list-tests 2>/dev/null | sed -n 's/^ *[^ ]*:[0-9]*: //p' | grep -F '[Conformance]' |
    grep -vEf <(grep -vE '^(#|$)' "$here/excluded.txt") | sort -u
}
names=$(candidates | grep -E -- "$focus") || fail "no test matches"
[ -z "$list" ] || { echo "$names"; exit; }
total=$(wc -l <<<"$names")

work=$(mktemp -d)
out=${out:-$work}
mkdir -p "$out"
out=$(realpath "$out")
rm -f "$out/report.json"
echo "$names" >"$out/names.txt"
pids=() running=

finish() {
  for pid in $running ${pids[@]+"${pids[@]}"}; do kill "$pid" 2>/dev/null; done
}
trap finish EXIT
trap 'exit 130' INT TERM

if [ -n "$controllers" ]; then
  start_controller_manager "$kubeconfig" "$kube" "$out" || exit 2
  start_scheduler "$kubeconfig" "$out"
fi
flags=(
  --only="$out/names.txt" --test-timeout="${limit}s" --kubeconfig="$kubeconfig" --kube-api-content-type="$media"
  --kubectl-path="$SUITES_BIN/kubectl" --repo-root="$kube" --provider=skeleton --e2e-output-dir="$work"
  --allowed-not-ready-nodes=-1 --minStartupPods=-1 --node-schedulable-timeout=30s
  --system-pods-startup-timeout=10s --system-daemonsets-startup-timeout=10s
  --dump-logs-on-failure=false --disable-log-dump
)
if [ "$nodes" -gt 0 ]; then
  start_fakenodes "$kubeconfig" "$nodes" "$out" || exit 2
else
  flags+=(--num-nodes=0)
fi

echo "$total tests, $procs at a time, at most $limit s each; log: $out/e2e.log"
begin=$SECONDS
HOME=$work "$SUITES_BIN/ginkgo" run --procs="$procs" --no-color --keep-going --timeout=6h --grace-period=5s --seed=1 \
  --json-report=report.json --output-dir="$out" --focus="$scope" --label-filter=chosen \
  "$SUITES_BIN/e2e.test" -- "${flags[@]}" >"$out/e2e.log" 2>&1 </dev/null &
running=$!
wait "$running"
running=
[ -f "$out/report.json" ] || fail "ginkgo wrote no report: $(tail -20 "$out/e2e.log")"

# State, seconds and name of each test. The label can select more tests than were named; those do not count.
jq -r '.[].SpecReports[] | select(.LeafNodeType == "It" and .State != "skipped") |
  "\(.State)\t\(.RunTime / 1e9 | floor)\t\(.ContainerHierarchyTexts + [.LeafNodeText] | join(" "))"' "$out/report.json" |
  sort -t$'\t' -k3 |
  awk -F'\t' 'NR == FNR {named[$0] = 1; next} $3 in named' "$out/names.txt" - >"$out/results.tsv"
awk -F'\t' '$1 != "passed" {printf "%-10s %4ds  %s\n", $1, $2, $3}' "$out/results.tsv"
[ -z "$write" ] || awk -F'\t' '$1 == "passed" {print $3}' "$out/results.tsv" >"$write"
passed=$(grep -c ^passed "$out/results.tsv")
echo "passed $passed of $total in $((SECONDS - begin)) s"
[ "$passed" -eq "$total" ]
