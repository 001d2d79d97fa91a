package plan

import "context"

// Step is one part of a command's work. The plan shows it, and the command runs it. A step may look at the cluster
// when its turn comes, and may find nothing left to do. It installs nothing on a machine that Nodes does not name.
type Step struct {
	Name     string   `json:"name"` // its kind, such as "snapshot" or "workers"
	Nodes    []string `json:"nodes,omitempty"`
	Does     string   `json:"does"`
	Estimate float64  `json:"estimateSeconds,omitempty"` // how long it took before; 0 if it never ran

	// Run does the work. It is nil in a stored plan, and for a step that the operator must run elsewhere.
	Run func(context.Context) error `json:"-"`
}
