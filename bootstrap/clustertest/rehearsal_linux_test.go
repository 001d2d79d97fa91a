package clustertest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/backup/verify"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/plan"
)

// rehearser gives fixed results, because the bundles of a World have no programs. TestRehearsal in test/upgrade runs the
// real ones.
type rehearser struct {
	settings, data error
	obstacles      []string
	calls          int
}

func (r *rehearser) Settings(context.Context, verify.Options, *components.Input, kube.StorageFormats) ([]string, error) {
	r.calls++
	return r.obstacles, r.settings
}

func (r *rehearser) Data(_ context.Context, o verify.Options) (*verify.Report, error) {
	if r.calls++; !safefile.Exists(o.Path) {
		return nil, errors.New("there is no snapshot")
	}
	return new(verify.Report), r.data
}

func (r *rehearser) in(c Command) Command {
	c.Options.Rehearser = r
	return c
}

func TestRehearsal(t *testing.T) {
	t.Parallel()
	from, to := upgradeFiles("cp-1 cp-2 cp-3")
	Test(t, func(t *testing.T, w *World) {
		from.create(t, w)
		for _, r := range []*rehearser{{settings: errors.New("planted")}, {data: errors.New("planted")}} {
			err := w.Run(r.in(to.apply(t, w)), Fault{}).Err
			if !errors.Is(err, exit.ErrUnfit) || !strings.Contains(err.Error(), "planted") {
				t.Fatalf("%+v: %v", r, err)
			}
			from.check(t, w)
		}
		for r, want := range map[*rehearser]plan.Forecast{
			{}: plan.CanRollBack, {obstacles: []string{"things of a/v1"}}: plan.CannotRollBack,
			{settings: &verify.NoPlaceError{Err: errors.New("no memory")}}: plan.UnknownRollback,
		} {
			succeed(t, w, r.in(to.command(t, w, "plan", func(ctx context.Context, via *reach.Reach) error {
				p, err := planApply(ctx, via, apply.Options{})
				if err != nil {
					return err
				}
				warns := slices.ContainsFunc(p.Warnings, func(text string) bool { return strings.Contains(text, "rolled back") })
				if p.Rehearsal.Rollback != want || warns == (want == plan.CanRollBack) {
					t.Errorf("%+v, with the warnings %q", p.Rehearsal, p.Warnings)
				}
				return nil
			})))
		}

		r := &rehearser{data: errors.New("planted")}
		accepted := r.in(to.apply(t, w))
		accepted.Options.AcceptsFailedRehearsal = true
		if !interrupted(t, w.Run(accepted, Fault{Step: "cp-2 converge #2", Mode: KillAfter})) || r.calls != 2 {
			t.Fatalf("the upgrade has not begun after %d calls", r.calls)
		}
		succeed(t, w, r.in(to.apply(t, w)))
		succeed(t, w, r.in(to.rollback(t, w)))
		if r.calls != 2 {
			t.Error("a resumed upgrade or a rollback was rehearsed")
		}
	})
}
