package plan

import (
	"fmt"
	"strings"
)

// Rehearsal is what a copy of the control plane has shown about an upgrade to the next minor version.
type Rehearsal struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Failed says why the new programs have not started with the cluster's settings. It is "" if they have.
	Failed  string   `json:"failed,omitempty"`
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
	if r.Failed == "" {
		sentences = append(sentences, fmt.Sprintf("A copy of the control plane has started at %s with the cluster's settings", r.To))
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
	if r.Failed != "" {
		sentences = append(sentences, "The upgrade is not rehearsed: "+r.Failed)
	} else if len(r.Omitted) > 0 {
		sentences = append(sentences, "Not rehearsed, because the copy has no secrets and calls no service: "+strings.Join(r.Omitted, "; "))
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
