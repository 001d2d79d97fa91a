#!/bin/sh
# Written by slipway. This machine has no usable {{ .Name }} of its own, so this runs the one in an image of the cluster.
root={{ .Root }}
lib=lib/{{ .Triplet }}
export XTABLES_LIBDIR=$root/usr/$lib/xtables
exec $root/$lib/{{ .Loader }} --library-path $root/$lib:$root/usr/$lib $root{{ fields .Command }} "$@"
