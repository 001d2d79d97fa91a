package apply

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/bundle/release"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// history is how an apply relates to the cluster's record.
type history struct {
	log         *record.Log
	inputs      record.Inputs
	reverts     []string // as plan.Plan.Reverts, but also for a plan that is empty
	olderBundle string   // a risk; "" for none
	begun       bool     // this run has an entry in the record
}

// readRecord brings the state directory up to date with the cluster.
func (a *Apply) readRecord(ctx context.Context) (err error) {
	if a.history.log, err = record.Sync(ctx, a.via); err != nil {
		return err
	}
	if !a.options.Rollback {
		if err := reach.Overrule(ctx, a.via, a.history.log.GuardRelease(release.CurrentBuild().Version)); err != nil {
			return err
		}
	}
	// init would undo the settings of the operator's file. A restore has checked that, and its data may say otherwise.
	if !a.via.View().IsNew() && a.via.Dir.State().Unfinished.Restored() == nil {
		err := declaration.GuardNotManagedByFile(ctx, a.via, a.via.API(), "repair the machine with that file: `slipway apply -f FILE`")
		if err != nil {
			return err
		}
	}
	return recallVersion(ctx, a.via, a.history.log.HasState())
}

// compareRecord computes the inputs that this run records. It adds to p the record's serial number, and the comparison
// with the work of other operators.
func (a *Apply) compareRecord(ctx context.Context, p *plan.Plan) (err error) {
	h := &a.history
	var objects map[string][]byte
	if a.manifests != nil {
		if objects, err = a.manifests.Texts(); err != nil {
			return err
		}
		releases, err := a.charts.Texts()
		if err != nil {
			return err
		}
		maps.Copy(objects, releases)
	}
	digest := p.Spec
	followsNewData := a.aftermath != nil && !a.options.Manifests
	if a.options.Keys != nil || followsNewData { // it applies no new file, or not a whole one
		digest = ""
	}
	if h.inputs, err = record.NewInputs(a.via, digest, objects); err != nil {
		return err
	}
	if p.Serial = h.log.Last().Serial; !p.Empty() && !p.Creates {
		p.Causes = h.log.Causes(h.inputs)
	}
	if a.options.Checkout != nil {
		h.log.UseCheckout(ctx, a.options.Checkout, h.inputs)
	}
	if a.options.Init { // it changes only its own machine
		return nil
	}
	return a.compareOperators(p)
}

// compareOperators adds to p who has applied since this state directory last did, and what p undoes of their work.
func (a *Apply) compareOperators(p *plan.Plan) error {
	h := &a.history
	if h.log.Unfinished() {
		p.Warnings = append(p.Warnings,
			fmt.Sprintf("the apply with serial %d is unfinished: it is running, has failed, or was interrupted", p.Serial))
	}
	h.reverts = slices.Concat(h.log.DescribeReverts(h.inputs, a.confirmedSettings()...), a.unknownRemovals(p))
	lacked := h.log.DescribeLackedCommit(h.inputs)
	if unseen := h.log.DescribeUnseen(); unseen != "" && (lacked == "" || len(h.reverts) == 0) { // those name the entries
		p.Warnings = append(p.Warnings, unseen)
	}
	if lacked != "" {
		h.reverts = slices.Insert(h.reverts, 0, lacked)
	}
	if !p.Empty() || a.change != nil || len(a.options.Forget) > 0 || h.log.Unfinished() {
		p.Reverts, p.LacksCommit = h.reverts, lacked != ""
		p.Warnings = append(p.Warnings, h.reverts...)
	}
	if a.options.Rollback {
		return nil
	}
	for _, arch := range slices.Sorted(maps.Keys(reach.NamesByArch(reach.WithChanges(a.via.Machines)))) {
		b, err := a.via.Bundles.For(arch)
		if err != nil {
			return err
		}
		if h.olderBundle = h.log.DescribeOlderBundle(b.Manifest()); h.olderBundle != "" {
			p.Warnings = append(p.Warnings, h.olderBundle)
			break
		}
	}
	return nil
}

// confirmedSettings returns the keys of the settings whose change the operator has confirmed: the version in a rollback,
// and the nodes that are gone. Such a change does not count as a revert.
func (a *Apply) confirmedSettings() (keys []string) {
	if a.options.Rollback {
		keys = append(keys, config.VersionSetting)
	}
	for _, name := range a.gone() {
		if !a.via.Cluster.Declares(name) {
			keys = append(keys, config.NodeSetting(name))
		}
	}
	return keys
}

// unknownRemovals returns a sentence if p deletes objects of manifests or address pools from a cluster without a record.
// They may be another operator's work.
func (a *Apply) unknownRemovals(p *plan.Plan) []string {
	if a.history.log.HasState() {
		return nil
	}
	var removed []string
	pools := slices.DeleteFunc(slices.Clone(p.Objects), func(o plan.Object) bool {
		return !strings.Contains(o.ID, components.MetalLBNamespace)
	})
	for _, o := range slices.Concat(p.Manifests, pools) {
		if o.Action == node.Delete {
			removed = append(removed, o.ID)
		}
	}
	return plan.Texts(plan.DeleteObjects.Lists("The cluster has no record of who added these, and this file removes them", removed))
}

// RevertError is the error about a plan that would undo the work of other operators without consent.
type RevertError struct{ Plan *plan.Plan }

func (e *RevertError) Error() string {
	return "nothing was changed: " + strings.Join(e.Plan.Reverts, ". ")
}

// ExitCode returns [exit.Input].
func (*RevertError) ExitCode() int { return exit.Input }

// Remedy returns what the user should do next.
func (e *RevertError) Remedy() string {
	return fmt.Sprintf("update the cluster file and its manifests, for example with git pull. "+
		"If you mean to undo that work, add `--accept revert=%d`", e.Plan.Serial)
}

// guardReverts returns a [*RevertError] if p undoes the work of other operators, unless Overrule names p's serial
// number. A saved plan counts as consent, unless its checkout or this one is out of date.
func (a *Apply) guardReverts(p *plan.Plan) error {
	saved := a.options.Saved
	if saved != nil && saved.LacksCommit {
		p.Reverts, p.LacksCommit = saved.Reverts, true
	}
	if len(p.Reverts) == 0 || saved != nil && !p.LacksCommit || a.options.Overrule == strconv.FormatInt(p.Serial, 10) {
		return nil
	}
	return &RevertError{p}
}

// beginRecord records the run before it changes a machine. It then reserves the names and addresses of the file, and
// checks that no worker has got a certificate for one of them since the plan was made.
func (a *Apply) beginRecord(ctx context.Context) error {
	// The first record ends the check of unknownRemovals, which sees no objects during an outage. So it is left to endRecord.
	if a.down == nil || a.history.log.HasState() {
		if err := a.history.log.Begin(ctx, a.command(), a.history.inputs); err != nil {
			return err
		}
		a.history.begun = true
	}
	if err := reach.Overrule(ctx, a.via, declaration.AnnounceNodes(ctx, a.via)); err != nil {
		return err
	}
	return a.reuse.Recheck(ctx, a.via)
}

// announceLate does the part of [Apply.beginRecord] that needs an API server, after an outage.
func (a *Apply) announceLate(ctx context.Context) error {
	if err := reach.Overrule(ctx, a.via, declaration.AnnounceNodes(ctx, a.via)); err != nil {
		return err
	}
	return a.reuse.CheckLate(ctx, a.via)
}

// rollbackUnfinished reports whether the record's last entry is a rollback that has failed or was interrupted.
func (h *history) rollbackUnfinished() bool {
	return h.log.Unfinished() && h.log.Last().Command == string(operation.Rollback)
}

// command returns the name under which the run is recorded.
func (a *Apply) command() string { return string(a.options.kind()) }

// endRecord records how the run has ended, and returns its error. After an interruption it writes nothing: the lock may
// be lost.
func (a *Apply) endRecord(ctx context.Context, failed error) error {
	switch {
	case ctx.Err() != nil:
		return failed
	case a.history.begun:
		return errors.Join(failed, a.history.log.End(ctx, failed == nil))
	case failed != nil, a.manifests != nil && a.manifests.DefersDeletions():
		return failed
	}
	// beginRecord has left the first record out, and the run has found nothing to delete. The API can now name
	// the nodes that the file lacks.
	if err := a.recall(ctx); err != nil {
		return err
	}
	return a.history.log.Add(ctx, a.command(), a.history.inputs)
}
