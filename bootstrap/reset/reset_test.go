package reset

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/reach/reachtest"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/templates"
)

// TestSharedAddress: reset finds the endpoint's address in keepalived's file, and nothing else in it.
func TestSharedAddress(t *testing.T) {
	text, err := templates.Render("keepalived.conf", map[string]any{
		"Node": "cp-1", "Interface": "eth0.100", "RouterID": 51, "Priority": 200,
		"Address": "10.0.0.11", "Peers": []string{"10.0.0.12", "10.0.0.13"}, "VIP": "10.0.0.100/32",
	})
	if err != nil {
		t.Fatal(err)
	}
	all := sharedAddressLine.FindAllSubmatch(text, -1)
	if len(all) != 1 || string(all[0][1]) != "10.0.0.100" {
		t.Errorf("found %q in\n%s", all, text)
	}
}

// TestResetKeepsTheQuorum resets cp-1 while cp-3 is dead. No API server runs, so a change of the API would fail the test.
func TestResetKeepsTheQuorum(t *testing.T) {
	l := reachtest.NewEtcdLab(t, 0)
	via := l.LocalReach()
	via.Certs = l.Certs
	m := via.DeclareLocal(l.Cluster.Nodes[0])
	m.Facts.Cluster = l.Certs.ClusterID()
	dead := l.Running["cp-3"].Server.MemberID()
	l.Stop("cp-3")

	err := (&reset{via: via, self: m}).findPeers(t.Context(), event.Discard)
	if !errors.Is(err, errQuorumNeeded) || !strings.Contains(exit.Remedy(err), "slipway etcd remove cp-3") {
		t.Fatalf("got %v, want a refusal that names cp-3", err)
	}
	if err := forceLeaveEtcd(t.Context(), via, m, event.Discard); !errors.Is(err, errQuorumNeeded) {
		t.Fatalf("with --accept stale-node: got %v, want the same refusal", err)
	}

	if _, err := l.RawClient().MemberRemove(t.Context(), uint64(dead)); err != nil {
		t.Fatal(err)
	}
	if err := forceLeaveEtcd(t.Context(), via, m, event.Discard); err != nil {
		t.Fatalf("after the remedy: %v", err)
	}
	if members := l.Running["cp-2"].Server.Cluster().Members(); len(members) != 1 || members[0].Name != "cp-2" {
		t.Errorf("the members are %v, want only cp-2", members)
	}
}

// With cp-3 dead, the stopped member of cp-1 is what cp-2 lacks for a quorum.
func TestResetKeepsAStoppedMember(t *testing.T) {
	l := reachtest.NewEtcdLab(t, 0)
	via := l.LocalReach()
	via.Certs = l.Certs
	m := via.DeclareLocal(l.Cluster.Nodes[0])
	m.Facts.EtcdData, m.DataCheck = node.EtcdDataPresent, new(node.EtcdCheck)
	r := &reset{via: via, self: m}
	l.Stop("cp-1")
	if err := r.guardLostQuorum(t.Context()); err != nil {
		t.Errorf("the others are a majority: %v", err)
	}
	l.Stop("cp-3")
	if err := r.guardLostQuorum(t.Context()); !errors.Is(err, errQuorumNeeded) {
		t.Errorf("got %v, want a refusal", err)
	}
	m.DataCheck.Broken = "the database is damaged"
	if err := r.guardLostQuorum(t.Context()); err != nil {
		t.Errorf("its data is damaged: %v", err)
	}
	m.DataCheck.Broken = ""
	l.Stop("cp-2")
	if err := r.guardLostQuorum(t.Context()); err != nil || !r.mayHaveLastCopy {
		t.Errorf("no other member runs: got %v, and last copy %t", err, r.mayHaveLastCopy)
	}
	if asked := r.describe("cp-1"); !strings.Contains(asked, "last intact copy") {
		t.Errorf("the operator confirms only this: %s", asked)
	}
}

func TestResetKeepsTheKeys(t *testing.T) {
	certs, local := reachtest.New(t).Certs, reach.Local{Root: t.TempDir()}
	if err := keepKeys(certs, local, event.Discard); err != nil {
		t.Fatal(err)
	}
	paths, err := filepath.Glob(filepath.Join(local.Path(layout.Removed), "*", "state"))
	if err != nil || len(paths) != 1 {
		t.Fatalf("found %q and %v, want one state directory", paths, err)
	}
	dir, err := statedir.OpenReadOnly(paths[0])
	if err != nil {
		t.Fatal(err)
	}
	if kept, err := dir.Load(); err != nil || kept.ClusterID() != certs.ClusterID() {
		t.Errorf("the directory does not have the cluster's keys: %v", err)
	}
}
