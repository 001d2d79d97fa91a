package config

import (
	"cmp"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

func TestChecksStayWithTheOperator(t *testing.T) {
	c, err := Read(filepath.Join(t.TempDir(), "cluster.hcl"), LoadOptions{NoSSH: true, Text: []byte(`
cluster "prod" { kubernetes = "` + kubeversion.Default() + `" }
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
` + checkBlock)})
	if err != nil {
		t.Fatal(err)
	}
	want := Check{Name: "ceph", Run: "ceph health", Dir: filepath.Dir(c.File), Timeout: time.Hour}
	if len(c.Upgrade.Checks) != 1 || c.Upgrade.Checks[0] != want {
		t.Errorf("%+v", c.Upgrade.Checks)
	}
	stored := string(Write(c))
	if strings.Contains(stored, "ceph") {
		t.Errorf("the declaration has the check:\n%s", stored)
	}
	forged := strings.Replace(stored, "upgrade {", "upgrade {\ncheck \"x\" { run = \"reboot\" }", 1)
	if _, err := ReadStored("it", []byte(forged), LoadOptions{}); err == nil {
		t.Error("a stored declaration may have a check")
	}
}

const checkBlock = `upgrade {
  check "ceph" {
    run     = "ceph health"
    timeout = "1h"
  }
}
`

func TestHeldWorkers(t *testing.T) {
	read := func(version string, o LoadOptions) (*Cluster, error) {
		o.NoSSH, o.Minors = true, kubeversion.ParseList("1.30.9\n1.31.9\n1.32.9\n1.33.9\n1.34.9\n")
		o.Text = []byte(`cluster "prod" { kubernetes = "` + version + `" }` + heldWorkers)
		return Read(filepath.Join(t.TempDir(), "cluster.hcl"), o)
	}
	for override, want := range map[string]string{
		"":       "1.33.0 1.30.1 1.31.2 1.33.0",
		"1.31.0": "1.31.0 1.30.1 1.31.0 1.31.0", // as in a rollback
	} {
		c, err := read("1.33.0", LoadOptions{})
		if err != nil {
			t.Fatal(err)
		}
		c.Kubernetes = cmp.Or(override, c.Kubernetes)
		stored, err := ReadStored("it", Write(c), LoadOptions{Minors: kubeversion.ParseList("1.31.9\n1.33.9\n")})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, n := range stored.Nodes {
			got = append(got, stored.VersionOf(n))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("the nodes have %s, want %s", got, want)
		}
	}
	if _, err := read("1.34.0", LoadOptions{}); err == nil || !strings.Contains(err.Error(), "Too far behind") {
		t.Errorf("four minor versions behind: %v", err)
	}
	if _, err := read("1.33.0", LoadOptions{OnNode: true}); err == nil || !strings.Contains(err.Error(), "Not on a node") {
		t.Errorf("by hand: %v", err)
	}
}

const heldWorkers = `
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
  zone    = "a"
}
node "w-1" {
  role    = "worker"
  address = "10.0.0.21"
  zone    = "a"
  labels  = { disks = "many" }
}
node "w-2" {
  role    = "worker"
  address = "10.0.0.22"
  zone    = "a"
}
node "w-3" {
  role    = "worker"
  address = "10.0.0.23"
}
upgrade "storage" {
  nodes      = { disks = "many" }
  kubernetes = "1.30.1"
}
upgrade "rack-a" {
  nodes      = { "topology.kubernetes.io/zone" = "a" }
  kubernetes = "1.31.2"
}
`
