#!/bin/sh
# Writes MINOR.mod and MINOR.sum for one Kubernetes version: ./pin.sh 1.36.3
#
# The go.mod of k8s.io/kubernetes replaces each staging repository by a folder of its own tree, which
# holds for it alone. Here each is replaced by the published module of the same commit (v1.36.3 is
# v0.36.3 there). The requirements of upstream's go.mod are kept as the floor, its go version and
# godebug too, so that what is compiled is what upstream tested. Only the modules of Go's own project
# and a few small ones are as new as Slipway's: they bring security fixes, and are compiled once for all.
set -eu
version=$1
minor=${version%.*}
staging=v0.${version#1.}
cd "$(dirname "$0")"

upstream=$(go mod download -json "k8s.io/kubernetes@v$version" | sed -n 's/.*"GoMod": "\(.*\)",*/\1/p')
{
	echo "module github.com/slipway/slipway/distro/kube"
	echo
	sed -n '/^go /p;/^godebug /p' "$upstream"
	echo
	echo "require k8s.io/kubernetes v$version"
	sed -n '/^require (/,/^)/p' "$upstream" | sed 's, // indirect,,'
	echo
	echo "replace ("
	sed -n 's,^.\(k8s.io/[^ ]*\) => ./staging/.*,\t\1 => \1 '"$staging,p" "$upstream"
	echo ")"
} >"$minor.mod"
: >"$minor.sum"
newer='golang\.org/x/.*|google\.golang\.org/protobuf|go\.yaml\.in/.*|github\.com/go-logr/logr|github\.com/spf13/pflag|github\.com/stmcginnis/gofish'
for module in $(sed -nE "s,^\t($newer) (v[^ ]*).*,\1@\2,p" ../../go.mod); do
	go mod edit -require="$module" "$minor.mod"
done

# The pod network is part of the program, and must not bring newer versions of what Kubernetes is made of.
versions=$(go list -mod=mod -modfile="$minor.mod" -m -f '{{if not (or .Main .Replace)}}{{.Path}} {{.Version}}{{end}}' all)
flannel=$(sed -nE 's,.*flannelVersion += "(.*)",\1,p' ../../internal/bundle/part.go)
go mod edit -require="github.com/flannel-io/flannel@v$flannel" "$minor.mod"
# Kubernetes' own tests are of the same module: make conformance runs them.
go mod edit -tool=k8s.io/kubernetes/test/e2e -tool=github.com/onsi/ginkgo/v2/ginkgo -tool=k8s.io/kubernetes/test/images/agnhost \
	-tool=k8s.io/kubernetes/test/images/nonewprivs -tool=k8s.io/sample-apiserver "$minor.mod"
echo "$versions" | ../hold.sh "$minor.mod"
