package statedir

import (
	"net/netip"

	"github.com/slipway/slipway/internal/config"
)

const nodesName = "nodes"

// storedNode holds what is needed to reach a machine after its node is removed from the cluster file.
type storedNode struct {
	Name       string      `json:"name"`
	Role       config.Role `json:"role"`
	Address    netip.Addr  `json:"address"`
	SSHAddress string      `json:"sshAddress,omitempty"`
	SSH        config.SSH  `json:"ssh"`            // paths of keys, never keys
	BMC        *config.BMC `json:"bmc,omitempty"`  // the path of the password, never the password
	Left       string      `json:"left,omitempty"` // ID of its former cluster, until the machine is cleaned

	SecondaryAddress netip.Addr `json:"secondaryAddress,omitzero"`
}

// RemovedNode is a node that is no longer part of its cluster, but whose machine has not been cleaned yet.
type RemovedNode struct {
	config.Node
	Cluster string // ID of the node's former cluster; the directory may belong to another by now
}

// PutNodes replaces the stored list of nodes with the applied nodes, and the removed nodes that still need cleaning.
func (d *Dir) PutNodes(nodes []config.Node, left ...RemovedNode) error {
	out := make([]storedNode, 0, len(nodes)+len(left))
	for _, n := range nodes {
		out = append(out, storedNode{n.Name, n.Role, n.Address, n.SSHAddress, n.SSH, n.BMC, "", n.SecondaryAddress})
	}
	for _, n := range left {
		out = append(out, storedNode{n.Name, n.Role, n.Address, n.SSHAddress, n.SSH, n.BMC, n.Cluster, n.SecondaryAddress})
	}
	return d.Put(nodesName, out)
}

// Nodes returns the nodes that were applied last, with only their name, role, addresses, and SSH and BMC settings. It
// returns nil if [Dir.PutNodes] was never called.
func (d *Dir) Nodes() ([]config.Node, error) {
	nodes, _, err := d.nodes()
	return nodes, err
}

// RemovedNodes returns the nodes that are no longer part of their cluster, and whose machines still need cleaning.
func (d *Dir) RemovedNodes() ([]RemovedNode, error) {
	_, left, err := d.nodes()
	return left, err
}

func (d *Dir) nodes() (nodes []config.Node, left []RemovedNode, err error) {
	var kept []storedNode
	if found, err := d.Get(nodesName, &kept); err != nil || !found {
		return nil, nil, err
	}
	nodes = make([]config.Node, 0, len(kept))
	for _, n := range kept {
		one := config.Node{Name: n.Name, Role: n.Role, Address: n.Address, SSHAddress: n.SSHAddress, SSH: n.SSH, BMC: n.BMC,
			SecondaryAddress: n.SecondaryAddress}
		if n.Left == "" {
			nodes = append(nodes, one)
		} else {
			left = append(left, RemovedNode{one, n.Left})
		}
	}
	return nodes, left, nil
}
