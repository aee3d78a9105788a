#!/usr/bin/env bash
# Applies each file server-side to the cluster of KUBECONFIG until its own CRDs exist, applies it once more, reads it
# back and deletes it. Prints a line of counts per file, and the first errors.
# usage: apply.sh FILE...
set -u
: "${KUBECONFIG:?must name a disposable cluster}"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

apply() { kubectl apply --server-side --force-conflicts -f "$1" 2>&1; }
versions() {
  kubectl get -f "$1" -o jsonpath='{range .items[*]}{.kind}/{.metadata.name}/{.metadata.resourceVersion}{"\n"}{end}' \
    2>/dev/null | sort
}

for file in "$@"; do
  apply "$file" >/dev/null
  sleep 1
  apply "$file" >/dev/null
  versions "$file" >"$work/before"
  apply "$file" >"$work/output"
  versions "$file" >"$work/after"
  grep -v -e serverside-applied -e '^Warning' "$work/output" >"$work/errors"
  printf '%s: %d applied, %d read back, %d error lines, %d changed by applying again\n' "$(basename "$file")" \
    "$(grep -c serverside-applied "$work/output")" "$(grep -c . "$work/after")" "$(grep -c . "$work/errors")" \
    "$(comm -13 "$work/before" "$work/after" | grep -c .)"
  head -2 "$work/errors" | cut -c1-220 | sed 's/^/    /'
  kubectl delete -f "$file" --ignore-not-found --wait=false >/dev/null 2>&1
done
exit 0
