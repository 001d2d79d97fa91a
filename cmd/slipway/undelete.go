package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/etcd/backup"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/backup/undelete"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/live"
)

type undeleteFlags struct {
	archiveFlags
	from                     string
	overwrite, onlyPlan, yes bool
}

func newUndelete() *cobra.Command {
	var f undeleteFlags
	cmd := &cobra.Command{
		Use:   "undelete [KIND/NAME…]",
		Short: "Bring back a namespace or single objects from a backup",
		Long: `Undelete compares a backup with the running cluster, shows what is missing, and asks before it
creates that again. Everything else stays as it is. Claims get their old volumes back if these still
exist. If it is interrupted, run it again.

Without --from it takes the newest backup that was proven. Without -n and without names it looks at
the whole cluster, and also offers what was deleted on purpose.

With --overwrite it takes the cluster's lock and a snapshot of etcd first. Slipway's own objects are
never written: slipway apply repairs them.

Exit code 0 if all is back, 1 if something was refused, 2 if --plan shows something to do.`,
		Example: `  slipway undelete -n shop
  slipway undelete -n shop deployment/web secret/db --from prod-20261129T020000Z.slipway
  slipway undelete -n shop configmap/settings --overwrite`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, args []string) error {
			f.exclusive = f.overwrite && !f.onlyPlan
			return f.with(cmd, true, func(o *ui.Output) error { return f.run(cmd, o, args) })
		},
	}
	f.add(cmd)
	yesFlag(cmd, &f.yes)
	cmd.Flags().StringVar(&f.from, "from", "", "the archive: a file, s3://BUCKET/KEY, or a name from slipway etcd backups")
	cmd.Flags().BoolVar(&f.overwrite, "overwrite", false, "also take back changes of objects that still exist")
	cmd.Flags().BoolVar(&f.onlyPlan, "plan", false, "only show what would be done")
	return cmd
}

func (f *undeleteFlags) run(cmd *cobra.Command, o *ui.Output, names []string) error {
	ctx, name := cmd.Context(), f.reader.Fleet.Cluster.Name
	if err := backup.ConnectControlPlanes(ctx, f.reader.Fleet); fleet.IsForeign(err) { // readLive reports other errors
		return err
	}
	past, err := f.read(ctx, o, f.from)
	if err != nil {
		return err
	}
	client, now, err := f.readLive(ctx, past)
	if err != nil {
		return err
	}
	archived := undelete.NewSet(past.Contents)
	reserved, err := (&components.Input{Cluster: f.reader.Fleet.Cluster}).ManagedObjectFilter()
	if err != nil {
		return err
	}
	selected := undelete.Selection{Namespace: f.reader.Namespace, Names: names}
	p, err := undelete.NewPlan(archived, undelete.NewSet(now), selected, undelete.Options{Overwrite: f.overwrite, Reserved: reserved})
	if err != nil {
		return fmt.Errorf("%s: %w", past.Archive, err)
	}
	u := &plan.Undelete{Archive: past.Archive, Taken: past.Manifest.Taken, Objects: p.Steps(), Unread: archived.Unread()}
	pending := slices.ContainsFunc(u.Objects, plan.Recovery.Writes)
	if pending && !f.onlyPlan {
		if err := past.Spare(ctx, f.reader.Fleet); err != nil { // before the question, which may stay open for long
			o.Warn("%v", err)
		}
		if o.Events() == nil || !f.yes { // a program gets one document
			err = o.Undelete(u)
		}
		if err == nil && !f.yes {
			err = agreed(cmd, name, "Type the cluster's name, %s, to go on: ", name)
		}
		if err != nil {
			return err
		}
		if f.from == "" { // the next backup may hold the half-finished state
			o.Note("If you have to run this again, add: --from %s", past.Archive)
		}
		feed := o.StartProgress(live.Options{Title: "undelete", Query: true})
		snapshot, err := f.apply(ctx, p, client, feed)
		if feed.Close(); err != nil {
			return err
		}
		if snapshot != "" {
			o.Note("What the cluster held before is in %s", snapshot)
		}
		u.Objects, u.Applied = p.Steps(), true
	}
	switch err := o.Undelete(u); {
	case err != nil:
		return err
	case !u.Complete():
		return quietExit(exit.Failed)
	case pending && f.onlyPlan:
		return quietExit(exit.Changes)
	}
	return nil
}

// apply carries out p. With --overwrite it holds the cluster's lock, takes a snapshot of etcd first, and returns its path.
func (f *undeleteFlags) apply(ctx context.Context, p *undelete.Plan, client *kube.Client, sink event.Sink) (snapshot string, err error) {
	write := func(ctx context.Context) error {
		if err := p.Apply(ctx, client, sink); err != nil {
			return fmt.Errorf("%w: run it again to finish", err)
		}
		return nil
	}
	if !f.overwrite {
		return "", write(ctx)
	}
	r := f.reader.Fleet
	f.events.Attach(sink)
	defer f.events.Detach()
	if err := fleet.ForEach(r.Machines, func(m *fleet.Machine) error { return m.GatherSelectedFacts(ctx, node.FactsRequest{}) }); err != nil {
		return "", err
	}
	err = lock.WithCluster(ctx, r, "undelete", func(ctx context.Context) (err error) {
		if snapshot, err = admin.RequireSnapshot(ctx, r, admin.BeforeUndelete); err != nil {
			return err
		}
		return write(ctx)
	})
	if err == nil {
		admin.PruneSnapshots(r, admin.BeforeUndelete)
	}
	return snapshot, err
}
