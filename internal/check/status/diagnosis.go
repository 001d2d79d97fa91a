package status

import "time"

// Diagnosis is what is wrong with a cluster or one of its objects, as "slipway doctor -o json" prints it.
type Diagnosis struct {
	Subject   string    `json:"subject"` // the cluster's name, or "pod shop/web"
	Time      time.Time `json:"time"`
	Health    Health    `json:"health"`              // warnings leave it healthy
	Path      []Step    `json:"path,omitempty"`      // of one object; it ends at the first step that fails
	Findings  []Finding `json:"findings"`            // failures first, and among them the deepest cause
	Unchecked []string  `json:"unchecked,omitempty"` // what could not be examined, and why
}

// Finding is one root cause.
type Finding struct {
	Warning      bool     `json:"warning,omitempty"` // nothing is known to fail because of it
	Nodes        []string `json:"nodes,omitempty"`
	What         string   `json:"what"`
	Evidence     []string `json:"evidence,omitempty"`
	Remedy       string   `json:"remedy,omitempty"`
	Consequences []string `json:"consequences,omitempty"`
}

// Step is one thing that must hold for an object to work.
type Step struct {
	Name   string `json:"name"`
	Failed string `json:"failed,omitempty"` // why
}
