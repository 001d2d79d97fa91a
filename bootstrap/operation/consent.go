package operation

import (
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/plan"
)

// Consent is what the operator has agreed to. The zero value covers only plans without a risk.
type Consent struct {
	// Yes covers every plan, unless one of its risks has a remedy of its own.
	Yes bool
	// Shown is a plan that the operator has seen and confirmed. It covers plans with no other steps, nodes or risks.
	Shown *Plan
}

// Check returns a [*ConsentError] unless c covers p.
func (c Consent) Check(p *Plan) error {
	open := slices.DeleteFunc(slices.Clone(p.Risks), func(r plan.Risk) bool { return c.Yes && r.Remedy == "" })
	if len(open) == 0 || c.Shown != nil && c.Shown.includes(p) {
		return nil
	}
	return &ConsentError{Plan: p, Risks: open}
}

// includes reports whether all steps, nodes and risks of other are also those of p.
func (p *Plan) includes(other *Plan) bool {
	isNewStep := func(s plan.Step) bool { return !s.IsAmong(p.Steps) }
	isNewRisk := func(r plan.Risk) bool { return !r.IsAmong(p.Risks) }
	return p.Subject == other.Subject && !slices.ContainsFunc(other.Steps, isNewStep) && !slices.ContainsFunc(other.Risks, isNewRisk)
}

// ConsentError is the error about a plan that the operator has not agreed to.
type ConsentError struct {
	Plan  *Plan
	Risks []plan.Risk // those that need consent
}

func (e *ConsentError) Error() string {
	return "nothing was changed: " + strings.Join(plan.Texts(e.Risks), "; ")
}

// ExitCode returns [exit.Input].
func (*ConsentError) ExitCode() int { return exit.Input }

// Remedy returns that of the first risk which --yes does not cover, or else names --yes.
func (e *ConsentError) Remedy() string {
	for _, r := range e.Risks {
		if r.Remedy != "" {
			return r.Remedy
		}
	}
	return "without a terminal, this needs `--yes`"
}
