#!/bin/sh
# image.sh FILE writes the application as an image, as docker build and docker save would.
set -e
out=$(realpath "$1")
from=$(dirname "$0")
to=$(mktemp -d)
trap 'rm -rf "$to"' EXIT
go build -C "$from" -trimpath -buildvcs=false -ldflags "-s -w" -o "$to/hello" .
cd "$to"
tar -cf layer.tar --owner=0 --group=0 hello
cat >config.json <<END
{"architecture": "$(go env GOARCH)", "os": "linux", "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum layer.tar | cut -d ' ' -f 1)"]}}
END
cat >manifest.json <<END
[{"Config": "config.json", "RepoTags": ["example.com/hello:1"], "Layers": ["layer.tar"]}]
END
tar -cf "$out" manifest.json config.json layer.tar
