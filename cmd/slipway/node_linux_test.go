package main

import (
	"slices"
	"testing"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestMachineRefusesOtherOwners: each command on a machine checks the owner, unless it is listed here.
func TestMachineRefusesOtherOwners(t *testing.T) {
	unguarded := []string{
		"facts", "vitals", "diff", "observe", "await", "ping", "probe", "etcd-origin", "disk", "images", "missing", "serve", "archives",
		"tunnel", "etcd-salvage", "backup", "verify", "firewall", "route", "balancer", "delete-images-in-pod", "access", "renew-due",
	}
	for _, cmd := range agentVerbs() {
		if (cmd.PreRunE == nil) != slices.Contains(unguarded, cmd.Name()) {
			t.Errorf("slipway node %s: it must check the owner if it changes the machine for an operator", cmd.Name())
		}
	}
	m := nodetest.New(t)
	cmd := requireOwner(m, new(cobra.Command))[0]
	if err := cmd.PreRunE(cmd, nil); err != nil {
		t.Errorf("a machine that is in no cluster: %v", err)
	}
	if err := inventory.Write(m, &inventory.Inventory{Cluster: "one", ClusterName: "prod", Node: "cp-1"}); err != nil {
		t.Fatal(err)
	}
	for request, admitted := range map[string]bool{
		``: false, `{"node": "cp-1"}`: false, `{"cluster": "one"}`: false,
		`{"cluster": "two", "node": "cp-1"}`:                           false,
		`{"cluster": "one-copy", "node": "cp-1"}`:                      false,
		`{"cluster": "one", "node": "cp-2"}`:                           false,
		`{"cluster": "one", "clusterName": "staging", "node": "cp-1"}`: false,
		`{"cluster": "one", "clusterName": "prod", "node": "cp-1"}`:    true,
	} {
		t.Setenv(node.OwnerVariable, request)
		if err := cmd.PreRunE(cmd, nil); (err == nil) != admitted {
			t.Errorf("%q: %v", request, err)
		}
	}
}
