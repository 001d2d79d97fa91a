package fleet

// CommandLine returns the slipway command with these arguments as the user would type it for this cluster: with
// -f and the cluster file, unless the command runs on one of the cluster's machines.
func (f *Fleet) CommandLine(args string) string {
	if f.LocalNode != "" {
		return "slipway " + args
	}
	return "slipway " + args + " -f " + f.Cluster.File
}
