package status

import "time"

// Diagnosis is the report of "slipway doctor": the root causes of what is wrong with a cluster or one of its
// objects.
type Diagnosis struct {
	Subject   string    `json:"subject"` // the cluster's name, or "pod shop/web"
	Time      time.Time `json:"time"`
	Health    Health    `json:"health"`              // warnings leave it healthy or uncertain
	Path      []Step    `json:"path,omitempty"`      // for one object: its steps, up to the first that fails
	Findings  []Finding `json:"findings"`            // failures first, and among them the deepest cause
	Settling  []string  `json:"settling,omitempty"`  // problems that are too new to be findings
	Unchecked []string  `json:"unchecked,omitempty"` // what could not be examined, and why
}

// Finding is one root cause in a [Diagnosis]. It merges the equal problems of several nodes, and lists the problems
// that follow from them as Consequences.
type Finding struct {
	Warning      bool     `json:"warning,omitempty"` // nothing is known to fail because of it
	Nodes        []string `json:"nodes,omitempty"`
	What         string   `json:"what"`
	Evidence     []string `json:"evidence,omitempty"`
	Remedy       string   `json:"remedy,omitempty"`
	Consequences []string `json:"consequences,omitempty"`
}

// Step is one condition that must hold for a pod, node, Service or claim to work, with the result of its check.
type Step struct {
	Name   string `json:"name"`
	Failed string `json:"failed,omitempty"` // why the condition does not hold; "" if it does
}
