package config

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

// BenchmarkInventory reads a file of 2,500 nodes, each of which looks into the whole inventory.
func BenchmarkInventory(b *testing.B) {
	var machines strings.Builder
	for i := range 2500 {
		fmt.Fprintf(&machines, "w-%d = { address = \"10.0.%d.%d\", rack = \"r%d\" }\n", i, 1+i/250, 1+i%250, i/40)
	}
	for name, address := range map[string]string{
		"index":  "local.machines[each.key].address",
		"lookup": "lookup(local.machines, each.key).address",
		"keys":   `cidrhost("10.0.0.0/16", 300 + index(keys(local.machines), each.key))`,
	} {
		path := filepath.Join(b.TempDir(), "cluster.hcl")
		write(b, path, fmt.Appendf(nil, `locals {
  machines = { %s }
}
cluster "big" { kubernetes = %q }
network { pods = "10.128.0.0/9" }
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
node "w" {
  for_each = local.machines
  role     = "worker"
  address  = %s
}
`, &machines, kubeversion.Default(), address), 0o644)
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, err := Read(path, LoadOptions{NoSSH: true}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
