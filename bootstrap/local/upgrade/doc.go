// Package upgrade implements slipway upgrade, which upgrades Kubernetes in a cluster that slipway init and join made.
// The operator runs one command on each machine: [Upgrade.Apply] on the first control plane, [Upgrade.Node] on the
// others, [Upgrade.Worker] on each worker, and then [Upgrade.Finish].
//
// slipway certs extend goes from machine to machine in the same way: [Upgrade.Extend] and [Upgrade.ExtendWorker].
package upgrade
