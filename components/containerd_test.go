package components

import (
	"testing"
)

// TestPasswordIsFoundAgain: on a machine of the cluster, the registry's file is all that knows the password.
func TestPasswordIsFoundAgain(t *testing.T) {
	in := load(t, "external")
	registry := in.Cluster.Registries[1]
	if got := ParseRegistryPassword(in.file(t, "w-1", HostsFile(registry.Host))); got != "hunter2" {
		t.Errorf("found %q in the registry's own file", got)
	}
	if got := ParseRegistryPassword(in.file(t, "w-1", HostsFile("docker.io"))); got != "" {
		t.Errorf("found %q, which is a mirror's, in the file of a registry without a login", got)
	}
}
