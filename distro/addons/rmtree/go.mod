// A module of its own, so that slipway and the helper of local volumes can share it without sharing other dependencies.
module github.com/slipway/slipway/distro/addons/rmtree

go 1.26.0

require golang.org/x/sys v0.49.0
