#!/bin/bash
# Checks a cluster with two container nodes, using only kubectl and curl. The workflow runs it on the image that ships.
# usage: gunwale run --nodes 2 -- bash smoke.sh [--policies]
set -euo pipefail
trap '[ $? -eq 0 ] || kubectl describe nodes,pods,services' EXIT

eventually() {
  for _ in $(seq 60); do
    if "$@"; then return; fi
    sleep 2
  done
  echo "Gave up on: $*" >&2
  return 1
}

# usage: pod NAME NODE SCRIPT
pod() {
  kubectl run "$1" --image=busybox:1.37 --overrides="{\"spec\":{\"nodeName\":\"$2\"}}" -- sh -c "$3"
}

serves() { [ "$("$@")" = served ]; }
from_pod() { kubectl exec client -- timeout 3 wget -qO- http://web:8080; }
is_blocked() { [[ $(from_pod 2>&1) = *'exit code 143'* ]]; }

version=$(sed -n 's/^ARG CONTAINERD_VERSION=//p' "${0%/*}/../../src/cli/host/image/Containerfile")
[ "$(kubectl get node gunwale-1 -o 'jsonpath={.status.nodeInfo.containerRuntimeVersion}')" = "containerd://$version" ]
pod web gunwale-2 'echo served >/tmp/index.html; exec httpd -f -p 8080 -h /tmp'
pod client gunwale-1 'exec sleep 3600'
kubectl expose pod web --port 8080 --type LoadBalancer
kubectl wait --for=condition=Ready --timeout=5m pod --all
eventually serves from_pod

address='jsonpath={.status.loadBalancer.ingress[0].ip}'
kubectl wait --for="$address" --timeout=1m service/web
eventually serves curl --silent --max-time 3 "http://$(kubectl get service web -o "$address"):8080"

if [ "${1-}" = --policies ]; then
  kubectl create --warnings-as-errors -f - <<END
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: deny }
spec: { podSelector: { matchLabels: { run: web } } }
END
  eventually is_blocked
fi
echo 'The nodes work.'
