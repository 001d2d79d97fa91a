package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/guard"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/check/upstream"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
)

// guardFile refuses a cluster file that would break the cluster as it was applied, or could never work. It reads only
// the file and the state directory. It also finds the change of version.
func (a *Apply) guardFile() error {
	was := a.fleet.Dir.State().Applied
	version, err := a.findVersionChange(was.Kubernetes)
	if err != nil {
		return err
	}
	return cmp.Or(refuseInvalid(a.fleet, was, version), a.guardBackupKey())
}

// guardSettings refuses values with which a kubelet or kube-proxy of the bundles would not start.
func (a *Apply) guardSettings(ctx context.Context) error {
	f := a.fleet
	for _, c := range append([]*config.Cluster{f.Cluster}, f.Cluster.HeldBack()...) {
		bundles, err := f.BundlesOf(c.Kubernetes)
		if err != nil {
			return err
		}
		objections, err := upstream.Check(ctx, c, bundles)
		if errors.Is(err, upstream.ErrUnavailable) {
			fleet.Warn(f.Sink, err.Error())
		} else if err := cmp.Or(err, c.Refuse(objections...)); err != nil {
			return err
		}
	}
	return nil
}

// refuseInvalid returns one error with the given objections and all others to the cluster file, or nil if there are
// none.
func refuseInvalid(f *fleet.Fleet, was statedir.Applied, objections []config.Objection) error {
	before := f.Dir.State().AppliedNodes()
	skipped, err := guard.Skipped(f)
	if err != nil {
		return err
	}
	refused, err := preflight.RefusedFlags(f.Cluster)
	if err != nil {
		return err
	}
	return f.Cluster.Refuse(slices.Concat(objections, refused, skipped,
		guard.Nodes(f, before), guard.Settings(f, was))...)
}

// guardEmpty refuses to create an empty cluster in place of one that has run. The new cluster would have the same
// identity, and its retention would delete the archives of the old one. It also checks the file of a new cluster.
func guardEmpty(f *fleet.Fleet, takingOver bool) error {
	if takingOver || !f.IsNewCluster() {
		return nil
	}
	served := f.Dir.State().Served
	if served.IsZero() {
		return f.Cluster.CheckNew()
	}
	if fleet.FindFormer(f); len(f.Former) > 0 {
		return nil // the comparison of etcd's members looks at those
	}
	skipped := fleet.SkipDisconnected(f)
	for _, n := range f.Cluster.ControlPlanes() {
		if slices.Contains(skipped, n.Name) {
			return fleet.UnfitError(n.Name, "it does not answer, and no other control plane has the cluster's data", remedy.Loss(n.Name))
		}
	}
	return fleet.UnfitError(fleet.JoinWithAnd(fleet.Names(f.ControlPlanes())),
		"nothing of this cluster is left on any control plane, and it ran on "+served.Format(time.DateOnly)+
			": an empty one would take its place",
		"`slipway backup restore BACKUP --accept replace-original` brings it back from a backup. For a new and empty cluster run `slipway destroy` first: "+
			"it keeps the old keys aside")
}

// guardInterruptedRecovery refuses to break the lock of another operator's recovery while other control planes serve.
// The data on the recovering machine may say that they were removed. They would learn that from its etcd, and stop.
func guardInterruptedRecovery(ctx context.Context, f *fleet.Fleet, down bool) error {
	for _, m := range f.ControlPlanes() {
		o := m.Facts.Operation
		if !f.BreakLock || o == nil || !strings.HasPrefix(o.Command, node.RecoverCommand) || m.IsServing(ctx) ||
			down && !f.AnyServing(ctx) {
			continue
		}
		return fleet.UnfitError(m.Node.Name,
			"a recovery of etcd was cut off there, and other control planes serve: "+
				"its data may tell them that they were removed",
			fmt.Sprintf("let that operator call it off (`slipway etcd recover --abandon`). If that is not possible, "+
				"take node %q out of the file, apply with `--accept break-lock`, and put it back", m.Node.Name))
	}
	return nil
}

// guardData refuses to continue while the etcd data of a control plane is missing, unless lost names it. Its disk may
// only be unmounted: a new member would write to the system disk, and the old data could return later. down says that
// no API server is ready. If one is ready, etcd has a quorum however many control planes lack their data, because a
// recovery has removed their members. caExpired says that this run extends an expired CA, and cannot replace a member.
func guardData(f *fleet.Fleet, lost []string, down, caExpired bool) error {
	var missing, other, here []string
	for _, m := range f.ControlPlanes() {
		if m.Facts.Cluster != f.Certs.ClusterID() {
			continue
		}
		if err := fleet.GuardUnbound(m); err != nil {
			return err
		}
		switch m.Facts.EtcdData {
		case node.EtcdDataMissing:
			missing = append(missing, m.Node.Name)
		case node.EtcdDataForeign:
			other = append(other, m.Node.Name)
		case node.EtcdDataPresent:
			here = append(here, m.Node.Name)
		}
	}
	for _, name := range lost {
		if !slices.Contains(missing, name) && !slices.Contains(other, name) {
			return fleet.UnfitError(name, "its etcd data is not missing", "leave `--accept data-loss="+name+"` out")
		}
	}
	confirmed := func(name string) bool { return slices.Contains(lost, name) }
	giveUp := func(name string) string {
		if caExpired {
			return "switch " + name + " off, and run this again. Then switch it on: `slipway apply --accept data-loss=" +
				name + "` replaces the member"
		}
		return "`--accept data-loss=" + name + "` replaces the member"
	}
	if strange := slices.DeleteFunc(slices.Clone(other), confirmed); len(strange) > 0 {
		return fleet.UnfitError(strange[0], "the etcd data on it belongs to another member, or to a restore that was not finished",
			"finish the restore, or mount the right disk at "+layout.Etcd+". If its own data is lost for good, "+
				giveUp(strange[0])+", and moves aside what is there")
	}
	missing = append(missing, other...)
	unconfirmed := slices.DeleteFunc(slices.Clone(missing), confirmed)
	switch {
	case len(missing) == 0:
		return nil
	case len(here) == 0:
		return fleet.UnfitError(fleet.JoinWithAnd(missing), "the etcd data is missing, and no other control plane has any",
			quorum.MountHint+"If it is lost for good, `slipway backup restore BACKUP` makes the cluster again from a backup")
	case len(missing) >= len(here) && down:
		return fleet.UnfitError(fleet.JoinWithAnd(missing),
			fmt.Sprintf("the etcd data is missing, and %s alone cannot decide anything", fleet.JoinWithAnd(here)),
			quorum.MountHint+fmt.Sprintf("If the disks are lost for good, "+
				"`slipway etcd recover --accept data-loss=%s` makes a cluster of what is left",
				strings.Join(missing, ",")))
	case len(unconfirmed) > 0:
		return fleet.UnfitError(unconfirmed[0], "its etcd data is missing: is the disk mounted?",
			quorum.MountHint+"If the disk is lost for good, "+giveUp(unconfirmed[0]))
	}
	return nil
}
