// Package node defines the messages between Slipway and a machine: the desired [State], the [Facts] that a machine
// reports, and the request and response of each `slipway node` command. The JSON names of their fields are a stable
// format.
//
// The packages below this one act on the machine. They run there as root, inside the installed slipway binary.
package node

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/slipway/slipway/internal/base/format"
	"github.com/slipway/slipway/internal/base/layout"
)

// StateVersion is the version of the State format that this binary reads and writes.
const StateVersion = 1

// LastStateFile holds the last complete [State] that a machine was converged to, as JSON. It holds secrets.
const LastStateFile = layout.Home + "/last.json"

// DecodeLastState parses the content of [LastStateFile]. It refuses another version.
func DecodeLastState(text []byte) (s State, err error) {
	if err := format.Check(text, "version", StateVersion); err != nil {
		return s, fmt.Errorf("%s %w: use the slipway that wrote it", LastStateFile, err)
	}
	if json.Unmarshal(text, &s) != nil { // the error could quote a secret
		return State{}, fmt.Errorf("%s is damaged", LastStateFile)
	}
	return s, nil
}

// State is the desired state of one machine: all resources that Slipway manages there. They are converged in order.
type State struct {
	Version     int        `json:"version"`
	Cluster     string     `json:"cluster"`               // ID of the cluster
	ClusterName string     `json:"clusterName,omitempty"` // "" leaves the name that the machine knows
	Node        string     `json:"node"`                  // declared name
	Resources   []Resource `json:"resources"`
	// Partial means that Resources is incomplete. Slipway's other resources on the machine are not deleted.
	Partial bool `json:"part,omitempty"`
	// KeepsHost means that the sender does not know the host blocks. The machine adds the resources that it has of them.
	KeepsHost bool `json:"keepsHost,omitempty"`
	// TakeOver is set while a node that kubeadm made is taken over. kubeadm's files then count as the cluster's: they
	// are copied to [KubeadmBackupDir] before any is replaced, and are deleted with the cluster.
	TakeOver bool `json:"takeOver,omitempty"`
	// Spared lists, by resource ID, images that are no longer wanted but must not be deleted yet. The cluster's own
	// pods run from them until all machines have the new ones.
	Spared []ResourceID `json:"spared,omitempty"`
	// DigestKey is the secret key of the digests by which changes show secret files. Without it, they show no digest.
	DigestKey []byte `json:"digestKey,omitempty"`
}

// Owner returns the cluster and the node that s is for.
func (s State) Owner() Owner {
	return Owner{Cluster: s.Cluster, ClusterName: s.ClusterName, Node: s.Node}
}

// WithFile returns s with f in the place of the file at the same path. If there is none, f comes first.
func (s State) WithFile(f File) State {
	r := Resource{File: &f}
	s.Resources = slices.Clone(s.Resources)
	if i := slices.IndexFunc(s.Resources, func(o Resource) bool { return o.ID() == r.ID() }); i >= 0 {
		s.Resources[i] = r
	} else {
		s.Resources = slices.Insert(s.Resources, 0, r)
	}
	return s
}
