package record

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
)

// State is what a state directory needs to continue another operator's work. It holds no secret.
type State struct {
	Applied    journal.Applied                 `json:"applied"`
	Nodes      []Node                          `json:"nodes"`
	Members    map[string]components.EtcdEntry `json:"members,omitempty"`
	Upgrade    journal.VersionChange           `json:"upgrade,omitzero"` // the last change of version, which may be unfinished
	Rebuild    journal.Rebuild                 `json:"rebuild,omitzero"` // zero unless it is unfinished
	TakingOver bool                            `json:"takingOver,omitempty"`
	Served     time.Time                       `json:"served,omitzero"` // when the cluster was last healthy after an apply
}

// Node is a node that was applied, or one that has left and is not cleaned yet.
type Node struct {
	Name       string      `json:"name"`
	Role       config.Role `json:"role"`
	Address    netip.Addr  `json:"address"`
	SSHAddress string      `json:"sshAddress,omitempty"`
	SSHPort    int         `json:"sshPort,omitempty"`
	Left       string      `json:"left,omitempty"` // ID of the cluster that it has left

	SecondaryAddress netip.Addr `json:"secondaryAddress,omitzero"`
}

func newNode(n config.Node, left string) Node {
	return Node{Name: n.Name, Role: n.Role, Address: n.Address, SSHAddress: n.SSHAddress, SSHPort: n.SSH.Port,
		SecondaryAddress: n.SecondaryAddress, Left: left}
}

// readState collects the State from a state directory. It returns nil if the directory does not know the nodes.
func readState(dir *statedir.Dir) (*State, error) {
	nodes, err := dir.Nodes()
	if err != nil || nodes == nil {
		return nil, err
	}
	left, err := dir.RemovedNodes()
	if err != nil {
		return nil, err
	}
	s := new(State)
	for _, n := range nodes {
		s.Nodes = append(s.Nodes, newNode(n, ""))
	}
	for _, n := range left {
		s.Nodes = append(s.Nodes, newNode(n.Node, n.Cluster))
	}
	var takeOver journal.TakeOver
	for name, into := range map[string]any{
		journal.AppliedFile: &s.Applied, journal.MembersFile: &s.Members, journal.VersionChangeFile: &s.Upgrade,
		journal.ServedFile: &s.Served, journal.TakeOverFile: &takeOver, journal.RebuildFile: &s.Rebuild,
	} {
		if _, err := dir.Get(name, into); err != nil {
			return nil, err
		}
	}
	s.TakingOver = takeOver.Unfinished
	return s, nil
}

// writeState replaces what the state directory of f knows by s.
func writeState(f *fleet.Fleet, s *State) error {
	if err := writeNodes(f, s.Nodes); err != nil {
		return err
	}
	var takeOver journal.TakeOver
	if _, err := f.Dir.Get(journal.TakeOverFile, &takeOver); err != nil {
		return err
	}
	files := map[string]any{journal.AppliedFile: s.Applied, journal.MembersFile: s.Members,
		journal.VersionChangeFile: s.Upgrade}
	if takeOver.Unfinished != s.TakingOver {
		takeOver.Unfinished = s.TakingOver
		files[journal.TakeOverFile] = takeOver
	}
	if !s.Served.IsZero() {
		files[journal.ServedFile] = s.Served
	}
	for name, value := range files {
		if err := f.Dir.Put(name, value); err != nil {
			return err
		}
	}
	return journal.SaveRebuild(f.Dir, s.Rebuild)
}

// writeNodes replaces the nodes in the state directory. Users and key files differ between operators, so the SSH
// settings of a node are those that this operator has for it, or else the defaults of the cluster file.
// A node's BMC is never taken from the record: it names a file of the operator's, and an address that receives it.
func writeNodes(f *fleet.Fleet, recorded []Node) error {
	known, err := f.Dir.Nodes()
	if err != nil {
		return err
	}
	left, err := f.Dir.RemovedNodes()
	if err != nil {
		return err
	}
	for _, l := range left {
		known = append(known, l.Node)
	}
	known = slices.Concat(f.Cluster.Nodes, known)
	// What an earlier cluster has left behind may be known here alone.
	left = slices.DeleteFunc(left, func(l statedir.RemovedNode) bool {
		return node.OriginalID(l.Cluster) == node.OriginalID(f.Certs.ClusterID()) ||
			slices.ContainsFunc(recorded, func(r Node) bool { return r.Address == l.Address })
	})
	var nodes []config.Node
	for _, r := range recorded {
		n := config.Node{Name: r.Name, Role: r.Role, Address: r.Address, SSHAddress: r.SSHAddress, SSH: f.Cluster.SSH,
			SecondaryAddress: r.SecondaryAddress}
		n.SSH.Port = cmp.Or(r.SSHPort, n.SSH.Port)
		if i := slices.IndexFunc(known, func(k config.Node) bool { return k.Address == r.Address }); i >= 0 {
			n.SSHAddress, n.SSH = known[i].SSHAddress, known[i].SSH
			n.BMC = known[i].BMC
		}
		if r.Left == "" {
			nodes = append(nodes, n)
		} else {
			left = append(left, statedir.RemovedNode{Node: n, Cluster: r.Left})
		}
	}
	return f.Dir.PutNodes(nodes, left...)
}
