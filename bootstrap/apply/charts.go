package apply

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/charts"
	"github.com/slipway/slipway/internal/plan"
)

// readCharts loads the user's charts and values, if this run applies them. It returns digest, extended by those.
func (a *Apply) readCharts(ctx context.Context, digest string) (_ string, err error) {
	if !a.options.Manifests {
		return digest, nil
	}
	if a.charts, err = charts.New(ctx, a.fleet); err != nil {
		return "", err
	}
	texts, err := a.charts.Texts()
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		digest = fmt.Sprintf("sha256:%x", sha256.Sum256(fmt.Appendf(nil, "%s %s %s", digest, name, texts[name])))
	}
	return digest, err
}

// compareCharts adds to p what changes for the user's releases. It must run before the manifests are compared, which
// may use the namespaces and kinds of charts.
func (a *Apply) compareCharts(ctx context.Context, p *plan.Plan) (err error) {
	if a.chartRisks, err = a.charts.Compare(ctx, p, a.manifests.Objects()); err == nil {
		a.manifests.Expect(a.charts.Expected())
	}
	return err
}

// prepareCharts creates what charts may need: their namespaces, and the Secrets and the like among the manifests.
func (a *Apply) prepareCharts(ctx context.Context) error {
	if applies, err := a.charts.Prepare(ctx); err != nil || !applies {
		return err
	}
	return a.manifests.ApplyPrerequisites(ctx)
}

// chartsStep returns the step that installs and upgrades releases, if there may be something to do.
func (a *Apply) chartsStep() []plan.Step {
	return step.If(a.charts != nil && a.charts.Pending(),
		step.New("charts", "your charts are applied in the file's order, and waited for", func(ctx context.Context) error {
			if err := a.prepareCharts(ctx); err != nil {
				return err
			}
			return a.charts.Apply(ctx)
		}))
}

// uninstallStep returns the step that removes releases. It follows the manifests, because a release's controller may
// have to finalize their objects.
func (a *Apply) uninstallStep() []plan.Step {
	return step.If(a.charts != nil && a.charts.Leaving(),
		step.New("uninstall", "releases that left the file are uninstalled", a.charts.Remove))
}
