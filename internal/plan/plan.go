// Package plan describes what a command would do: the changes of each node and object, and the steps that make them.
// A [Plan] can be printed, stored and compared. Only the process that made a plan can run its steps.
package plan

import (
	"slices"

	"github.com/slipway/slipway/internal/node"
)

// FormatVersion is the version of the stored Plan format.
const FormatVersion = 1

// Plan is everything an apply would change.
type Plan struct {
	Format     int       `json:"format"`
	Cluster    string    `json:"cluster"`             // declared name
	ID         string    `json:"id"`                  // cluster id; "" before there is a CA
	Kubernetes string    `json:"kubernetes"`          // version aimed at
	Spec       string    `json:"spec"`                // keyed digest of the spec and its inputs, so that a stored plan knows its file
	Serial     int64     `json:"serial"`              // of the cluster's record when the plan was made; 0 for none
	Reverts    []string  `json:"reverts,omitempty"`   // what the plan undoes of other operators' work, as sentences
	Nodes      []Node    `json:"nodes"`               // in the file's order, removed ones last
	Objects    []Object  `json:"objects"`             // of the cluster's API
	Manifests  []Object  `json:"manifests,omitempty"` // of the user's manifests
	From       string    `json:"from,omitempty"`      // version of Kubernetes that the cluster leaves
	Programs   []Program `json:"programs,omitempty"`  // that run already, and whose image or flags change
	Steps      []Step    `json:"course,omitempty"`    // what apply runs, in this order
	Risks      []string  `json:"risks,omitempty"`     // what the operator must agree to first, as sentences
	Members    []Member  `json:"members,omitempty"`   // what becomes of etcd's members, in its order
	Skipped    []string  `json:"skipped,omitempty"`   // machines that do not answer
	Warnings   []string  `json:"warnings,omitempty"`
}

// Program is what changes of a program that runs already; its changes among those of nodes and objects tell the rest.
type Program struct {
	Name  string   `json:"name"`
	Nodes []string `json:"nodes,omitempty"` // none: the cluster runs it, as an object tells
	From  string   `json:"from,omitempty"`  // image; "" where it stays
	To    string   `json:"to,omitempty"`
	Flags []Flag   `json:"flags,omitempty"` // in the order of their names
}

// Flag is one flag that changes, with its value: "--v=2". Before is "" where it is new, After where it goes.
type Flag struct {
	Name   string `json:"name"`
	Before string `json:"before,omitempty"`
	After  string `json:"after,omitempty"`
}

// Same reports whether p and o change in the same way.
func (p Program) Same(o Program) bool {
	return p.Name == o.Name && p.From == o.From && p.To == o.To && slices.Equal(p.Flags, o.Flags)
}

// Member is one change of etcd's membership, with what holds once it is made.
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
	return len(p.Objects)+len(p.Manifests)+len(p.Members) == 0
}
