//go:build torture

package test

import "testing"

// TestEveryVersion makes a cluster of each supported version of Kubernetes, and wants the programs to be that version.
func TestEveryVersion(t *testing.T) {
	for _, version := range maintainedVersions {
		t.Run(version, func(t *testing.T) {
			t.Setenv("KUBERNETES", version)
			c := newCluster(t, "torture", "10.85.0", highlyAvailableMachines()...)
			file := c.write(highlyAvailable() + allowExternalIPs)
			c.must("apply", "-f", file)
			c.want(0, "plan", "-f", file)
			c.becomesReady("cp-1", "cp-2", "cp-3", "w-1", "w-2")
			c.becomesHealthy(file)
			c.admissionRefusesAttacks()
			c.ownAddressesAreRefused(c.at("w-1"))
			versions := c.kubectl("get", "nodes",
				"-o", "jsonpath={range .items[*]}{.status.nodeInfo.kubeletVersion} {end}")
			if want := "v" + version + " v" + version + " v" + version + " v" + version + " v" + version + " "; versions != want {
				t.Fatalf("kubelets are %q, want %q", versions, want)
			}
		})
	}
}
