// Package upgrade implements slipway upgrade, which upgrades Kubernetes in a cluster that slipway init and join made.
// The operator runs one command on each machine: [Apply] on the first control plane, [Node] on the others and on each
// worker, and then [Finish].
//
// slipway certs extend goes from machine to machine in the same way: see [Extend].
package upgrade
