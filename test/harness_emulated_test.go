//go:build vm || emulated

package test

// patientComponents gives the control plane's programs the time that an emulated processor takes: with the ten seconds that real ones
// have for it, controllers lose their leases, start again, and keep the machine busy with nothing else.
const (
	patientElection   = `"leader-elect-lease-duration" = "120s", "leader-elect-renew-deadline" = "90s", "leader-elect-retry-period" = "10s"`
	patientComponents = `
component "kube-controller-manager" { flags = { ` + patientElection + ` } }
component "kube-scheduler" { flags = { ` + patientElection + ` } }
component "kube-apiserver" { flags = { "etcd-healthcheck-timeout" = "20s", "etcd-readycheck-timeout" = "20s" } }
`
)

