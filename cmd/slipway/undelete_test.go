package main

import (
	"testing"

	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/internal/plan"
)

func TestYesDoesNotCoverEmptyVolumes(t *testing.T) {
	for name, c := range map[string]struct {
		claim           plan.Recovery
		accepts, passes bool
	}{
		"with its data": {passes: true},
		"empty":         {claim: plan.Recovery{Empty: true}},
		"accepted":      {claim: plan.Recovery{Empty: true}, accepts: true, passes: true},
		"refused":       {claim: plan.Recovery{Empty: true, Refused: "it needs its namespace"}, passes: true},
	} {
		objects := []plan.Recovery{c.claim, {ID: "StatefulSet db", Action: plan.Create}}
		p := &operation.Plan{Risks: undeleteRisks(objects, c.accepts)}
		if err := (operation.Consent{Yes: true}).Check(p); (err == nil) != c.passes {
			t.Errorf("%s: %v", name, err)
		}
	}
}
