package plan

import "context"

// Step is one part of a command's work. The plan shows it, and the command runs it. A step may look at the cluster
// when its turn comes, and may find nothing left to do. It installs nothing on a machine that Nodes does not name.
type Step struct {
	Name     string   `json:"name"` // its kind, such as "snapshot" or "workers"
	Nodes    []string `json:"nodes,omitempty"`
	Does     string   `json:"does"`
	Estimate float64  `json:"estimateSeconds,omitempty"` // how long it took before; 0 if it never ran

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
