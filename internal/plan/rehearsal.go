package plan

import (
	"fmt"
	"strings"
)

// Rehearsal is what a copy of the control plane has shown about an upgrade to the next minor version.
type Rehearsal struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Failed is the fault that the operator has accepted, and Skipped why nothing ran. Both are "" if the programs have started.
	Failed  string   `json:"failed,omitempty"`
	Skipped string   `json:"skipped,omitempty"`
	Omitted []string `json:"notRehearsed,omitempty"` // what the copy cannot have, as phrases
	// ReadsData says that a step reads a copy of all objects, too.
	ReadsData bool `json:"readsData,omitempty"`

	Rollback  Forecast `json:"rollback"`
	Obstacles []string `json:"obstacles,omitempty"` // resources that the version From could not read afterwards
}

// Forecast says whether an upgrade can be undone.
type Forecast string

// The forecasts.
const (
	CanRollBack     Forecast = "possible"
	CannotRollBack  Forecast = "impossible"
	UnknownRollback Forecast = "unknown"
)

// Foresee sets the forecast from the resources that would prevent a rollback.
func (r *Rehearsal) Foresee(obstacles []string) {
	if r.Rollback, r.Obstacles = CanRollBack, obstacles; len(obstacles) > 0 {
		r.Rollback = CannotRollBack
	}
}

// Findings returns what went well, as sentences without their full stops.
func (r *Rehearsal) Findings() (sentences []string) {
	if r == nil {
		return nil
	}
	if r.Failed+r.Skipped == "" {
		sentences = append(sentences, fmt.Sprintf("A copy of the control plane has started at %s with the cluster's settings", r.To))
	}
	if r.From == r.To {
		return append(sentences, "To take etcd back, keep the present bundle, and apply it")
	}
	if r.Rollback == CanRollBack {
		sentences = append(sentences, "The upgrade can be rolled back")
	}
	return sentences
}

// Warnings returns what went wrong, or was not tried, as sentences without their full stops.
func (r *Rehearsal) Warnings() (sentences []string) {
	if r == nil {
		return nil
	}
	switch {
	case r.Failed != "":
		sentences = append(sentences, "The rehearsal has failed, and the upgrade will probably fail, too: "+r.Failed)
	case r.Skipped != "":
		sentences = append(sentences, "The upgrade is not rehearsed: "+r.Skipped)
	case len(r.Omitted) > 0:
		sentences = append(sentences, "Not rehearsed, because the copy has no secrets and calls no service: "+strings.Join(r.Omitted, "; "))
	}
	if r.From == r.To { // only etcd changes
		return sentences
	}
	switch r.Rollback {
	case CannotRollBack:
		sentences = append(sentences, fmt.Sprintf("The upgrade cannot be rolled back: Kubernetes %s cannot read how %s stores %s",
			r.From, r.To, strings.Join(r.Obstacles, ", ")))
	case UnknownRollback:
		sentences = append(sentences, "It is unknown whether the upgrade can be rolled back")
	case CanRollBack:
	}
	return sentences
}
