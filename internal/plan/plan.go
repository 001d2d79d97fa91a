// Package plan describes what a command would do: the changes of each node and object, and the steps that make them.
// A [Plan] can be printed, stored and compared. Only the process that made a plan can run its steps.
package plan

import (
	"slices"

	"github.com/slipway/slipway/internal/node"
)

// FormatVersion is the version of the stored Plan format.
const FormatVersion = 1

// Plan lists the changes that a command would make, and the steps that make them.
type Plan struct {
	Format     int       `json:"format"`
	Cluster    string    `json:"cluster"`             // declared name
	ID         string    `json:"id"`                  // cluster id; "" before there is a CA
	Kubernetes string    `json:"kubernetes"`          // target version
	Spec       string    `json:"spec"`                // keyed digest of the cluster file and its inputs
	Serial     int64     `json:"serial"`              // of the cluster's record when the plan was made; 0 for none
	Reverts    []string  `json:"reverts,omitempty"`   // what the plan undoes of other operators' work, as sentences
	Nodes      []Node    `json:"nodes"`               // in the file's order, removed ones last
	Objects    []Object  `json:"objects"`             // changes of the cluster's own objects
	Manifests  []Object  `json:"manifests,omitempty"` // changes of the user's objects
	Charts     []Chart   `json:"charts,omitempty"`    // changes of the user's Helm releases
	From       string    `json:"from,omitempty"`      // version of Kubernetes that the cluster leaves
	Programs   []Program `json:"programs,omitempty"`  // running programs whose image or flags change
	Steps      []Step    `json:"course,omitempty"`    // what apply runs, in this order
	Risks      []Risk    `json:"risks,omitempty"`     // what the operator must agree to first
	Members    []Member  `json:"members,omitempty"`   // changes of etcd's members, in order
	Skipped    []string  `json:"skipped,omitempty"`   // machines that do not answer
	Warnings   []string  `json:"warnings,omitempty"`
}

// Program is a change of the image or the flags of a running program. It summarizes changes in [Plan.Nodes] and
// [Plan.Objects].
type Program struct {
	Name  string   `json:"name"`
	Nodes []string `json:"nodes,omitempty"` // empty for a DaemonSet or Deployment
	From  string   `json:"from,omitempty"`  // old image; "" if the image stays
	To    string   `json:"to,omitempty"`
	Flags []Flag   `json:"flags,omitempty"` // in the order of their names
}

// Flag is a changed flag of a [Program]. Before and After have the form "--v=2". Before is "" for a new flag, and After
// is "" for a removed one.
type Flag struct {
	Name   string `json:"name"`
	Before string `json:"before,omitempty"`
	After  string `json:"after,omitempty"`
}

// Same reports whether p and o are the same change of the same program, on whichever nodes.
func (p Program) Same(o Program) bool {
	return p.Name == o.Name && p.From == o.From && p.To == o.To && slices.Equal(p.Flags, o.Flags)
}

// Member is one change of etcd's membership, with the number of voters after it.
type Member struct {
	Node      string `json:"node"`
	Does      string `json:"does"`
	Voters    int    `json:"voters"`
	Tolerates int    `json:"tolerates"` // failures of voters that etcd survives
}

// Node is what would change on one machine.
type Node struct {
	Name    string        `json:"name"`
	Role    string        `json:"role"`
	Address string        `json:"address"`
	Removed bool          `json:"removed,omitempty"` // no longer declared: drained, deleted, cleaned
	Changes []node.Change `json:"changes"`

	// Of a removed node. Claims and pods are "namespace/name".
	Unreachable    bool     `json:"unreachable,omitempty"`    // it is treated as dead
	StrandedClaims []string `json:"strandedClaims,omitempty"` // no other node can use their volumes
	LostPods       []string `json:"lostPods,omitempty"`       // no controller creates them again
}

// Object is one Kubernetes object that would change.
type Object struct {
	ID     string      `json:"id"` // "DaemonSet kube-system/kube-proxy"
	Action node.Action `json:"action"`
	Before string      `json:"before,omitempty"` // YAML
	After  string      `json:"after,omitempty"`
	Reason string      `json:"reason,omitempty"` // such as where the user declares it
}

// Empty reports whether applying p would change nothing.
func (p *Plan) Empty() bool {
	for _, n := range p.Nodes {
		if n.Removed || len(n.Changes) > 0 {
			return false
		}
	}
	return len(p.Objects)+len(p.Manifests)+len(p.Charts)+len(p.Members) == 0
}
