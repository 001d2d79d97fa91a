package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/backup"
	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/backup/undelete"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/live"
	"github.com/slipway/slipway/internal/ui/look"
)

type undeleteFlags struct {
	archiveFlags
	from         string
	overwrite    bool
	dryRun       bool
	acceptsEmpty bool // claims may get empty volumes

	past     compared // once it was read
	snapshot string   // path of the one that was taken first
}

func newUndelete() *cobra.Command {
	var f undeleteFlags
	cmd := &cobra.Command{
		Use:   "undelete [KIND/NAME…]",
		Short: "Bring back a namespace or single objects from a backup",
		Long: `Undelete compares a backup with the running cluster, shows what is missing, and asks before it
creates that again. Everything else stays as it is. Claims get their deleted volumes back, also
those that are younger than the backup. If it is interrupted, run it again with the same backup.

Without --from it takes the newest backup that has the objects. Without -n and without names it
looks at the whole cluster, and also offers what was deleted on purpose.

With --overwrite it takes the cluster's lock and a snapshot of etcd first. Slipway's own objects are
never written: slipway apply repairs them.

Exit code 0 if all is back, 1 if something was refused, 2 if --dry-run shows something to do.`,
		Example: `  slipway backup undelete -n shop
  slipway backup undelete -n shop deployment/web secret/db --from prod-20261129T020000Z.slipway
  slipway backup undelete -n shop configmap/settings --overwrite`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, args []string) error {
			f.dryRun = isSet(cmd, "dry-run")
			f.exclusive = f.overwrite && !f.dryRun
			return f.with(cmd, true, func(o *ui.Output) error {
				err := f.run(cmd, o, args)
				return cmp.Or(err, f.past.Close())
			})
		},
	}
	f.add(cmd)
	cmd.Flags().StringVar(&f.from, "from", "", "the backup: a file, s3://BUCKET/KEY, or a name from slipway backup list")
	cmd.Flags().BoolVar(&f.overwrite, "overwrite", false, "also take back changes of objects that still exist, except claims and volumes")
	changeFlags(cmd)
	emptyVolumes.sets(cmd, &f.acceptsEmpty)
	return cmd
}

func (f *undeleteFlags) run(cmd *cobra.Command, o *ui.Output, names []string) error {
	ctx, via := cmd.Context(), f.reader.Via
	op := operation.Returning(operation.Undelete, func(ctx context.Context, _ *reach.Reach, p *undeletePlan) error {
		return f.plan(ctx, o, names, p)
	})
	show := func(p *undeletePlan) error { return o.Undelete(&p.Value) }
	p, err := withConsent(cmd, o, isSet(cmd, "yes"), show, func(c operation.Consent) (*undeletePlan, error) {
		p, err := op.Prepare(ctx, via)
		if err != nil || f.dryRun || len(p.Steps) == 0 {
			return p, err
		}
		if err := c.Check(&p.Plan); err != nil {
			return p, err
		}
		if isSet(cmd, "yes") && o.Events() == nil { // a program gets one document
			if err := show(p); err != nil {
				return p, err
			}
		}
		feed := o.StartProgress(live.Options{Title: "undelete", Query: true})
		defer feed.Close()
		f.events.Attach(feed)
		defer f.events.Detach()
		return p, p.Run(ctx, c)
	})
	if err != nil {
		return err
	}
	if f.snapshot != "" {
		o.Note("What the cluster held before is in %s", f.snapshot)
	}
	switch err := show(p); {
	case err != nil:
		return err
	case !p.Value.Complete():
		return quietExit(exit.Failed)
	case len(p.Steps) > 0 && f.dryRun:
		return quietExit(exit.Changes)
	}
	return nil
}

type undeletePlan = operation.Result[plan.Undelete]

// plan compares the archive with the cluster. Only --overwrite needs the cluster's lock, and a snapshot of etcd.
func (f *undeleteFlags) plan(ctx context.Context, o *ui.Output, names []string, p *undeletePlan) (err error) {
	via := f.reader.Via
	if err := backup.ConnectControlPlanes(ctx, via); reach.IsForeign(err) { // the comparison reports other errors
		return err
	}
	selected := undelete.Selection{Namespace: f.namespace, Names: names}
	if f.past.ArchivedObjects == nil {
		f.past, err = f.choose(ctx, o, selected)
	} else { // a newer archive may be written while the question is open
		f.past, err = f.compareWith(ctx, o, f.past.ArchivedObjects, selected)
	}
	if err != nil {
		return err
	}
	archived, client := f.past.past, via.API()
	reserved, err := (&components.Input{Cluster: via.Cluster}).ManagedObjectFilter()
	if err != nil {
		return err
	}
	objects, err := undelete.NewPlan(archived, f.past.live, selected, undelete.Options{Overwrite: f.overwrite, Reserved: reserved})
	if err != nil {
		return fmt.Errorf("%s: %w", f.past.Archive, err)
	}
	p.Value = plan.Undelete{Archive: f.past.Archive, Taken: f.past.Manifest.Taken, Objects: objects.Steps(), Unread: archived.Unread()}
	p.Value.DeletedVolumes = objects.DeletedVolumes()
	if p.Risks = undeleteRisks(p.Value.Objects, f.acceptsEmpty); len(p.Risks) == 0 {
		return nil
	}
	again := "run it again" // the next backup may hold the half-finished state
	if f.past.Archive != "" {
		again += " with --from " + sanitize.ShellWord(cmp.Or(f.from, f.past.Archive))
	}
	p.Steps = step.New("undelete", "the objects are written", func(ctx context.Context) error {
		if err := objects.Apply(ctx, client, via.Sink); err != nil {
			return fmt.Errorf("%w: to finish, %s", err, again)
		}
		p.Value.Objects, p.Value.Applied = objects.Steps(), true
		return nil
	})
	if f.dryRun {
		return nil
	}
	if f.past.Archive != "" {
		if err := f.past.Spare(ctx, via); err != nil { // before the question, which may stay open for long
			o.Warn("%v", err)
		}
		if f.from == "" {
			p.Warnings = []string{"If you have to run this again, add: --from " + f.past.Archive}
		}
	}
	if !f.overwrite {
		step.Unlocked(p.Steps)
		return nil
	}
	p.Steps = slices.Concat(step.New("snapshot", "etcd's data goes to the state directory", func(ctx context.Context) (err error) {
		f.snapshot, err = snapshots.Require(ctx, via, snapshots.BeforeUndelete)
		return err
	}), p.Steps)
	p.Close = snapshots.PruneAfter(via, snapshots.BeforeUndelete)
	return reach.ForEach(via.Machines, func(m *reach.Machine) error { return m.GatherSelectedFacts(ctx, node.FactsRequest{}) })
}

// undeleteRisks returns the risks of writing objects, or none if nothing is written. A database that starts on an empty
// volume may replace its replicas and backups with nothing, so --yes alone does not cover that.
func undeleteRisks(objects []plan.Recovery, acceptsEmpty bool) []plan.Risk {
	var writes, emptied []string
	for _, object := range objects {
		if !object.Writes() {
			continue
		}
		writes = append(writes, string(object.Action)+" "+object.ID)
		if object.Empty {
			emptied = append(emptied, object.ID)
		}
	}
	if len(writes) == 0 {
		return nil
	}
	empty := plan.EmptyVolumes.Lists("The data of these claims is gone, and they get empty volumes", emptied)
	if len(empty) > 0 && !acceptsEmpty {
		empty[0].Remedy = "create these claims from your backups of their volumes first. Or add `--accept empty-volumes`"
	}
	text := "This would bring back " + look.Plural(len(writes), "object")
	return slices.Concat(plan.RecreateObjects.Says(text, writes...), empty)
}
