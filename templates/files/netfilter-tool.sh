#!/bin/sh
# Written by slipway. This machine has no usable {{ .Name }} of its own, so this runs the one in an image of the cluster.
root={{ .Root }}
lib=lib/x86_64-linux-gnu
export XTABLES_LIBDIR=$root/usr/$lib/xtables
exec $root/$lib/ld-linux-x86-64.so.2 --library-path $root/$lib:$root/usr/$lib $root{{ .Command }} "$@"
