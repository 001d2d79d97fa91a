package report

import (
	"fmt"
	"slices"
)

// Database is what a drill has seen of a replicated StatefulSet.
type Database struct {
	Replicas int     `json:"replicas"`
	Counts   int     `json:"counts"`   // how often its ready pods were counted
	Fewest   int     `json:"fewest"`   // the lowest count
	FewestAt float64 `json:"fewestAt"` // when that was first seen
}

// Note adds one count of the ready pods, taken at that many seconds into the drill.
func (d *Database) Note(ready int, at float64) {
	if d.Counts++; d.Counts == 1 || ready < d.Fewest {
		d.Fewest, d.FewestAt = ready, at
	}
}

func (d *Database) judge(add adding) {
	got := "nothing was measured"
	if d.Counts > 0 {
		got = fmt.Sprintf("fewest %d, after %s", d.Fewest, length(d.FewestAt))
	}
	add(d.Counts > 0 && d.Fewest >= d.Replicas-1, "StatefulSet: ready pods",
		fmt.Sprintf("always %d of %d", d.Replicas-1, d.Replicas), got)
}

// ignorePollsWhileRebooting marks the polls through a node as unmeasured that have failed between the beginning of its
// stage "reboot" and the end of its stage "return". Its sshd answers before its kube-proxy does, and no client is there
// then.
func (r *Report) ignorePollsWhileRebooting() {
	began := map[string]float64{}
	for _, stage := range r.Stages {
		for _, n := range stage.Nodes {
			if stage.Name == "reboot" {
				began[n.Node] = n.Start
			}
			from, rebooted := began[n.Node]
			if !rebooted || !slices.Contains([]string{"reboot", "return"}, stage.Name) {
				continue
			}
			for i := range r.Samples {
				s := &r.Samples[i]
				if s.Kind == Poll && s.Node == n.Node && s.failed() && s.end() >= from && s.At <= n.Start+n.Seconds {
					s.Unmeasured = true
				}
			}
		}
	}
}
