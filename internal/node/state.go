// Package node is what the operator's program and a machine say to each other: the State that a machine is to have, the Facts that it tells,
// and what each verb of `slipway node` asks and answers. What acts on a machine is in the packages below this one. It runs there, as root,
// inside the pushed slipway binary.
package node

// StateVersion is the version of the State format that this binary reads and writes.
const StateVersion = 1

// State is everything Slipway wants of one machine. Resources are converged in order.
type State struct {
	Version     int        `json:"version"`
	Cluster     string     `json:"cluster"`               // ID of the cluster
	ClusterName string     `json:"clusterName,omitempty"` // "" leaves the name that the machine knows
	Node        string     `json:"node"`                  // declared name
	Resources   []Resource `json:"resources"`
	Part        bool       `json:"part,omitempty"` // not everything: what else is Slipway's on the machine stays as it is
	// TakeOver is a State of a machine that was a node of this very cluster when kubeadm made it, until all is taken over: what was there
	// is the cluster's, is copied to KeptDir before the first of it is replaced, and goes when the cluster does.
	TakeOver bool `json:"takeOver,omitempty"`
	// Spared are images, by resource ID, that are no longer wanted and stay all the same until Settle: the cluster's own pods run
	// from them until all of its machines have the next ones.
	Spared []ResourceID `json:"spared,omitempty"`
	// DigestKey is the secret key of the digests by which changes show secret files. Without it, they show no digest.
	DigestKey []byte `json:"digestKey,omitempty"`
}

// Owner returns the cluster and the node that s is for.
func (s State) Owner() Owner {
	return Owner{Cluster: s.Cluster, ClusterName: s.ClusterName, Node: s.Node}
}
