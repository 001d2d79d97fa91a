package operation

import (
	"errors"
	"slices"
	"testing"

	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/plan"
)

func TestConsentIsBoundToWhatWasShown(t *testing.T) {
	drain := func(nodes ...string) []plan.Step { return step.New("drain", "", nil, nodes...) }
	leave := func(nodes ...string) []plan.Risk { return plan.RemoveNodes.Lists("These leave", nodes) }
	shown := &Plan{Subject: "prod", Steps: slices.Concat(drain("w-1"), drain("w-2")), Risks: leave("w-1", "w-2")}
	explicit := []plan.Risk{{Name: plan.MisnamedArchive, Remedy: "--accept unproven-backup"}}
	for name, c := range map[string]struct {
		consent Consent
		steps   []plan.Step
		risks   []plan.Risk
		covered bool
	}{
		"no risk":                    {Consent{}, drain("w-1"), nil, true},
		"no consent":                 {Consent{}, drain("w-1"), leave("w-1"), false},
		"yes":                        {Consent{Yes: true}, drain("w-1"), leave("w-1"), true},
		"yes, to a risk with remedy": {Consent{Yes: true}, nil, explicit, false},
		"that risk was shown":        {Consent{Shown: &Plan{Subject: "prod", Risks: explicit}}, nil, explicit, true},
		"the same":                   {Consent{Shown: shown}, shown.Steps, shown.Risks, true},
		"less":                       {Consent{Shown: shown}, drain("w-2"), leave("w-2"), true},
		"another text":               {Consent{Shown: shown}, drain("w-2"), plan.RemoveNodes.Says("w-2 leaves", "w-2"), true},
		"another node":               {Consent{Shown: shown}, drain("w-3"), leave("w-1"), false},
		"another step":               {Consent{Shown: shown}, step.New("clean", "", nil, "w-1"), leave("w-1"), false},
		"another subject":            {Consent{Shown: shown}, drain("w-1"), leave("w-3"), false},
		"another risk":               {Consent{Shown: shown}, drain("w-1"), plan.PresumeDead.Says("", "w-1"), false},
	} {
		err := c.consent.Check(&Plan{Subject: "prod", Steps: c.steps, Risks: c.risks})
		if _, refused := errors.AsType[*ConsentError](err); refused == c.covered {
			t.Errorf("%s: got %v, want covered = %t", name, err, c.covered)
		}
	}
}
