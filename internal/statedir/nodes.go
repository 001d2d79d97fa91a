package statedir

import (
	"net/netip"

	"github.com/slipway/slipway/internal/config"
)

const nodesName = "nodes"

// storedNode is what it takes to reach a machine again after its node left the spec.
type storedNode struct {
	Name       string      `json:"name"`
	Role       config.Role `json:"role"`
	Address    netip.Addr  `json:"address"`
	SSHAddress string      `json:"sshAddress,omitempty"`
	SSH        config.SSH  `json:"ssh"`            // paths of keys, never keys
	BMC        *config.BMC `json:"bmc,omitempty"`  // the path of the password, never the password
	Left       string      `json:"left,omitempty"` // id of the cluster that it is out of, the machine not cleaned yet
}

// Left is a node that has left its cluster, or was left behind by it, while its machine still has to be cleaned.
type Left struct {
	config.Node
	Cluster string // id of that cluster, which need not be the one that the state directory is of by now
}

// PutNodes keeps the nodes that were applied, and those that left.
func (d *Dir) PutNodes(nodes []config.Node, left ...Left) error {
	out := make([]storedNode, 0, len(nodes)+len(left))
	for _, n := range nodes {
		out = append(out, storedNode{n.Name, n.Role, n.Address, n.SSHAddress, n.SSH, n.BMC, ""})
	}
	for _, n := range left {
		out = append(out, storedNode{n.Name, n.Role, n.Address, n.SSHAddress, n.SSH, n.BMC, n.Cluster})
	}
	return d.Put(nodesName, out)
}

// Nodes returns the nodes that were applied last, without their labels, taints and place in the file;
// nil where that was never kept.
func (d *Dir) Nodes() ([]config.Node, error) {
	nodes, _, err := d.nodes()
	return nodes, err
}

// Left returns the nodes whose machines still have to be cleaned.
func (d *Dir) Left() ([]Left, error) {
	_, left, err := d.nodes()
	return left, err
}

func (d *Dir) nodes() (nodes []config.Node, left []Left, err error) {
	var kept []storedNode
	if found, err := d.Get(nodesName, &kept); err != nil || !found {
		return nil, nil, err
	}
	nodes = make([]config.Node, 0, len(kept))
	for _, n := range kept {
		one := config.Node{Name: n.Name, Role: n.Role, Address: n.Address, SSHAddress: n.SSHAddress, SSH: n.SSH, BMC: n.BMC}
		if n.Left == "" {
			nodes = append(nodes, one)
		} else {
			left = append(left, Left{one, n.Left})
		}
	}
	return nodes, left, nil
}
