#!/usr/bin/env bash
# Runs one function of Kubernetes' test/cmd in a new home folder and namespace. run.sh sets these variables:
#   SUITE_ROOT       a writable tree of Kubernetes' source
#   SUITE_FUNCTION   the function, or "inline" for the checks that runTests makes outside its functions
#   SUITE_PATIENCE   how often to poll for the new namespace's service account
#   SECURE_API_PORT  a port on 127.0.0.1 that accepts the token admin-token
set -o errexit -o nounset -o pipefail
tput() { :; }
cd "$SUITE_ROOT"
export KUBE_JUNIT_REPORT_DIR=$TMPDIR/junit ALLOW_SKEW=${ALLOW_SKEW-1}
source hack/lib/init.sh
source hack/lib/test.sh
source test/cmd/legacy-script.sh

# The server is already running.
for f in kube::etcd::start kube::etcd::cleanup make run_kube_apiserver run_kube_controller_manager; do
  eval "$f() { :; }"
done

# Upstream's check pipes sed's help into `grep -q`, and now and then fails with SIGPIPE. This suite runs only on Linux.
kube::util::ensure-gnu-sed() { SED="sed"; }

# runTests calls this for each function that WHAT selects, and fails if foundError is set.
record_command() {
  [ "$SUITE_FUNCTION" != inline ] || return 0
  create_and_use_new_namespace # Some functions rely on an earlier one for this.
  for _ in $(seq "${SUITE_PATIENCE:-0}"); do
    kubectl get serviceaccount default >/dev/null 2>&1 && break
    sleep 0.5
  done
  set +o nounset +o errexit
  ("$SUITE_FUNCTION")
  rc=$?
  set -o nounset -o errexit
  [ "$rc" -eq 0 ] || foundError=$SUITE_FUNCTION
}

KUBE_TEMP=$(mktemp -d)
HOME=$KUBE_TEMP
unset KUBECONFIG
kube::util::ensure-gnu-sed
CONTEXT=test
kubectl config set-credentials test-admin --token admin-token
kubectl config set-cluster local --insecure-skip-tls-verify --server "https://127.0.0.1:$SECURE_API_PORT"
kubectl config set-context "$CONTEXT" --user test-admin --cluster local
kubectl config use-context "$CONTEXT"
export SUPPORTED_RESOURCES=("*")
WHAT=one
[ "$SUITE_FUNCTION" != inline ] || unset WHAT
trap stop-proxy EXIT
runTests
