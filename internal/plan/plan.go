// Package plan describes what a command would do: the changes of each node and object, and the steps that make them.
// A [Plan] can be printed, stored and compared. Only the process that made a plan can run its steps.
package plan

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/slipway/slipway/internal/check"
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

	Creates  bool      `json:"creates,omitempty"`  // the cluster has never served
	GoesBack bool      `json:"goesBack,omitempty"` // the change of version is a rollback
	Causes   []Cause   `json:"causes,omitempty"`   // why there are changes
	Restarts []Program `json:"restarts,omitempty"` // static pods and units by their names, and workloads by their IDs
	Effects  []string  `json:"effects,omitempty"`  // what clients will notice, as sentences
	// Rehearsal is nil unless the plan begins an upgrade to the next minor version. Its warnings are also in Warnings.
	Rehearsal *Rehearsal `json:"rehearsal,omitempty"`
	// LacksCommit says that one of Reverts comes from git's history. To save such a plan is not to agree to it.
	LacksCommit bool `json:"lacksCommit,omitempty"`

	Held  []Held           `json:"held,omitempty"`  // workers that stay at older versions
	Zones []check.ZoneLoss `json:"zones,omitempty"` // only slipway plan looks for these

	// Sealed is set only in a saved plan. It is the whole plan, encrypted, and the other fields only name the cluster.
	Sealed string `json:"sealed,omitempty"`
}

// Cause is a setting that differs from the last apply, or another reason for changes.
type Cause struct {
	What   string      `json:"what"`             // the path of a setting, such as network.mtu; or a phrase
	Action node.Action `json:"action,omitempty"` // "" for a phrase
	Value  string      `json:"value,omitempty"`  // HCL; "" for a block or a secret
	Place  string      `json:"place,omitempty"`  // "cluster.hcl:12"; "" if no line sets it
}

// Held lists the workers that upgrade blocks hold at one version.
type Held struct {
	Kubernetes string   `json:"kubernetes"`
	Nodes      []string `json:"nodes"`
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
	Added   bool          `json:"added,omitempty"`   // the machine is not yet part of the cluster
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

// Step is one part of a command's work. The plan shows it, and the command runs it. A step may look at the cluster
// when its turn comes, and may find nothing left to do. It installs nothing on a machine that Nodes does not name.
type Step struct {
	Name     string   `json:"name"` // its kind, such as "snapshot" or "workers"
	Nodes    []string `json:"nodes,omitempty"`
	Does     string   `json:"does"`
	Estimate float64  `json:"estimateSeconds,omitempty"` // how long it took before; 0 if it never ran

	// Routine says that the step is common, and disturbs nothing. Short plans leave it out.
	Routine bool `json:"-"`
	// Unlocked says that the step runs without the cluster's lock, because it needs none or cannot hold it.
	Unlocked bool `json:"-"`
	// StopsAPI says that the Lease cannot be kept from this step on. The control planes then keep the lock.
	StopsAPI bool `json:"-"`
	// Run does the work. It is nil in a stored plan, and for a step that the operator must run elsewhere.
	Run func(context.Context) error `json:"-"`
}

// IsAmong reports whether shown has a step of s's kind, and each of s's nodes in a step of that kind.
func (s Step) IsAmong(shown []Step) bool {
	var nodes []string
	found := false
	for _, other := range shown {
		if other.Name == s.Name {
			found, nodes = true, append(nodes, other.Nodes...)
		}
	}
	return found && isSubset(s.Nodes, nodes)
}

// Chart is the change of one Helm release. It holds none of the release's values.
type Chart struct {
	Release  string   `json:"release"`            // "namespace/name"
	Action   string   `json:"action"`             // install, upgrade, rollback or uninstall
	From     string   `json:"from,omitempty"`     // the chart that the release has: "traefik-39.0.0"
	To       string   `json:"to,omitempty"`       // the chart that it gets
	Revision int      `json:"revision,omitempty"` // the last one before the change
	Status   string   `json:"status,omitempty"`   // of that revision
	Hooks    []string `json:"hooks,omitempty"`    // IDs of the hooks that run
	Objects  []Object `json:"objects,omitempty"`
	Risks    []string `json:"risks,omitempty"` // also in Plan.Risks
}

// same reports whether both are the same change. It ignores the objects, because templates may render differently each
// time. Plan.Spec covers the chart and the values.
func (c Chart) same(o Chart) bool {
	return c.Release == o.Release && c.Action == o.Action && c.Revision == o.Revision && slices.Equal(c.Risks, o.Risks)
}

// CheckCurrent returns an error if the saved plan p differs from the fresh plan now, and so must not be applied.
func (p *Plan) CheckCurrent(now *Plan) error {
	if p.Cluster != now.Cluster || p.ID != now.ID {
		return fmt.Errorf("the plan is for another cluster (%s %s, not %s %s)", p.Cluster, p.ID, now.Cluster, now.ID)
	}
	if p.Spec != now.Spec {
		return fmt.Errorf("the cluster's file or its manifests have changed since the plan was made: plan again")
	}
	if p.Serial != now.Serial {
		return fmt.Errorf("somebody has applied since the plan was made (serial %d then, %d now): plan again", p.Serial,
			now.Serial)
	}
	before := map[string]Node{}
	for _, n := range p.Nodes {
		before[n.Name] = n
	}
	for _, n := range now.Nodes {
		was, known := before[n.Name]
		// Empty and absent are the same; JSON keeps them apart.
		same := len(was.Changes)+len(n.Changes) == 0 || reflect.DeepEqual(was.Changes, n.Changes)
		same = same && was.Unreachable == n.Unreachable && slices.Equal(was.StrandedClaims, n.StrandedClaims) &&
			slices.Equal(was.LostPods, n.LostPods)
		if !known && !slices.Contains(p.Skipped, n.Name) || was.Removed != n.Removed || !same {
			return fmt.Errorf("%s has changed since the plan was made: plan again", n.Name)
		}
		delete(before, n.Name)
	}
	for _, name := range now.Skipped {
		delete(before, name)
	}
	for name := range before {
		return fmt.Errorf("%s has changed since the plan was made: plan again", name)
	}
	if len(p.Members)+len(now.Members) > 0 && !reflect.DeepEqual(p.Members, now.Members) {
		return fmt.Errorf("etcd's members have changed since the plan was made: plan again")
	}
	if len(p.Objects)+len(now.Objects) > 0 && !reflect.DeepEqual(p.Objects, now.Objects) {
		return fmt.Errorf("the cluster's objects have changed since the plan was made: plan again")
	}
	if len(p.Manifests)+len(now.Manifests) > 0 && !reflect.DeepEqual(p.Manifests, now.Manifests) {
		return fmt.Errorf("objects of the manifests have changed since the plan was made: plan again")
	}
	if !slices.EqualFunc(p.Charts, now.Charts, Chart.same) {
		return fmt.Errorf("the releases of the charts have changed since the plan was made: plan again")
	}
	return nil
}
