package statedir

import (
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/config"
)

func TestState(t *testing.T) {
	path := private(t)
	d := open(t, path)
	if got := d.State().AppliedNodes(); got != nil {
		t.Errorf("a new directory has the nodes %v", got)
	}
	nodes := []config.Node{{
		Name: "cp-1", Role: config.ControlPlane, Address: netip.MustParseAddr("10.0.0.11"), SSHAddress: "bastion",
		SSH: config.SSH{User: "debian", Port: 22, PrivateKey: "/k", Bastions: []config.Bastion{{Address: "b", Port: 2222}}, Timeout: time.Second},
		BMC: &config.BMC{Address: "10.0.1.11", PasswordFile: "/p"},
	}}
	left := []RemovedNode{{config.Node{Name: "w-1", Role: config.Worker, Address: netip.MustParseAddr("10.0.0.21")}, "0123"}}
	restore := &Restore{ID: "one"}
	if err := d.Update(func(s *State) {
		s.SetNodes(nodes, left...)
		s.BeginRestore(restore)
		s.Local.Operator = "k3x7qa"
	}); err != nil {
		t.Fatal(err)
	}
	restore.HasData = true
	d.State().Nodes[0].Name = "other"
	reader, err := OpenReadOnly(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []*State{d.State(), reader.State()} {
		same := cmp.Comparer(func(a, b netip.Addr) bool { return a == b })
		if diff := cmp.Diff(nodes, s.AppliedNodes(), same) + cmp.Diff(left, s.RemovedNodes(), same); diff != "" {
			t.Error(diff)
		}
		if s.Unfinished.Restore.HasData {
			t.Error("the state has changed without Update")
		}
	}
	shared := d.State().Shared()
	if n := shared.Nodes[0]; shared.Local.Operator != "" || n.BMC != nil || !cmp.Equal(n.SSH, config.SSH{Port: 22}) {
		t.Errorf("the shared state has settings of this operator: %+v", shared)
	}

	if err := os.WriteFile(d.at(stateFile), []byte(`{"a`), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err = OpenReadOnly(path)
	wantError(t, err, "state.json is damaged")
}

func TestMerge(t *testing.T) {
	state := func(epoch int64, u Unfinished, version string) State {
		return State{Epoch: epoch, Unfinished: u, Applied: Applied{Kubernetes: version}, Nodes: []Node{}}
	}
	none, restore, recovery := Unfinished{}, Unfinished{Restore: &Restore{ID: "a"}}, Unfinished{Recovery: &Recovery{Survivor: "cp-1"}}
	for name, c := range map[string]struct{ s, other, want State }{
		"restored data does not rewind a restore":   {state(0, none, "1"), state(5, restore, "2"), state(5, restore, "2")},
		"a machine has missed the end":              {state(5, restore, "1"), state(5, none, "2"), state(5, none, "2")},
		"an operation does not begin again":         {state(5, none, "1"), state(5, recovery, "2"), state(5, none, "1")},
		"lost machines return during a recovery":    {state(0, none, "2"), state(5, recovery, "1"), state(5, recovery, "2")},
		"a recovery has replaced the restore":       {state(5, restore, "1"), state(6, recovery, "1"), state(6, recovery, "1")},
		"an earlier restore changes nothing":        {state(6, none, "2"), state(5, restore, "1"), state(6, none, "2")},
		"a state without nodes passes only the end": {state(5, restore, "1"), State{Epoch: 5}, state(5, none, "1")},
	} {
		c.s.Merge(&c.other)
		if diff := cmp.Diff(c.want, c.s); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}
