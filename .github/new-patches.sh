#!/bin/bash
# Prints the newest patch release of each supported minor version of Kubernetes, if it is newer than the pinned one.
set -euo pipefail

minors=$(dirname "$0")/../internal/config/kubeversion/minors.txt
released=$(go list -C / -m -versions k8s.io/kubernetes | tr ' ' '\n' | sed -n 's/^v\([0-9.]*\)$/\1/p')
awk '/^[0-9]/ && NF == 1 { print $1 }' "$minors" | while read -r pinned; do
	newest=$(printf '%s\n' "$pinned" "$released" | grep "^${pinned%.*}\." | sort -V | tail -n 1)
	[ "$newest" = "$pinned" ] || echo "$newest"
done
