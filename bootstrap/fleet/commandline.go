package fleet

import "github.com/slipway/slipway/internal/check/certificates"

// CommandLine returns the slipway command with these arguments as the user would type it for this cluster: with
// -f and the cluster file, unless the command runs on one of the cluster's machines.
func (f *Fleet) CommandLine(args string) string {
	if f.runsOnNode() {
		return "slipway " + args
	}
	return "slipway " + args + " -f " + f.Cluster.File
}

// CertificateRemedies returns the commands that fit this cluster, for problems with its certificates.
func (f *Fleet) CertificateRemedies() certificates.Remedies {
	return certificates.Remedies{File: f.Cluster.File, ByHand: f.runsOnNode()}
}

// runsOnNode reports whether the command runs on a machine that is in the cluster or joins it, without a cluster file.
func (f *Fleet) runsOnNode() bool { return f.LocalNode != "" || f.Cluster.File == FlagsFileName }
