package decide

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/state/guard"
	"github.com/slipway/slipway/internal/backup/recoveryplan"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// GuardFile refuses a cluster file that would break the cluster as it was applied, or could never work. Its one error has
// the given objections and all others. It needs no facts of machines.
func (in Input) GuardFile(objections ...config.Objection) error {
	refused, err := preflight.RefusedFlags(in.File)
	if err != nil {
		return err
	}
	return in.File.Refuse(slices.Concat(
		objections,
		refused,
		guard.Skipped(in.File, in.State.RemovedNodes(), in.Seen.ID),
		guard.Nodes(in.File, in.State.AppliedNodes(), in.Asked.CanMove),
		guard.Settings(in.File, in.State.Applied),
	)...)
}

// GuardMoves refuses new addresses together with a change that needs every node to be healthy.
func (in Input) GuardMoves() error {
	var other string
	switch {
	case len(in.Moved) == 0:
		return nil
	case in.TakingOver:
		other = "a takeover"
	case in.Asked.NewKeys:
		other = "a change of the keys"
	case in.Change != nil && in.Change.Begun.IsZero():
		other = "a change of the version"
	case len(in.Network) > 0:
		other = "a change of the network's settings"
	default:
		return nil
	}
	return exit.Unfit(sanitize.JoinWithAnd(in.Moved),
		"a new address cannot be combined with "+other,
		"first run `slipway apply` with nothing else changed in the file; then make the other change")
}

// GuardEmpty refuses to create an empty cluster in place of one that has run. The new cluster would have the same
// identity, and its retention would delete the archives of the old one. It also checks the file of a new cluster.
func (in Input) GuardEmpty() error {
	if in.TakingOver || !in.Seen.IsNew() {
		return nil
	}
	served := in.State.Served
	if served.IsZero() {
		return in.File.CheckNew()
	}
	if slices.ContainsFunc(in.undeclared(), func(n config.Node) bool { return n.Role == config.ControlPlane }) {
		return nil // the comparison of etcd's members looks at those
	}
	for _, n := range in.File.ControlPlanes() {
		if slices.Contains(in.Seen.Skipped, n.Name) {
			return exit.Unfit(n.Name, "it does not answer, and no other control plane has the cluster's data", recoveryplan.TooFewAnswer)
		}
	}
	return exit.Unfit(sanitize.JoinWithAnd(in.Seen.ControlPlanes().Names()),
		"nothing of this cluster is left on any control plane, and it ran on "+served.Format(time.DateOnly)+
			": an empty one would take its place",
		"`slipway backup restore BACKUP --accept replace-original` brings it back from a backup. For a new and empty cluster run `slipway destroy` first: "+
			"it keeps the old keys aside")
}

// GuardData refuses to continue while the etcd data of a control plane is missing, unless the operator has given it up. Its
// disk may only be unmounted: a new member would write to the system disk, and the old data could return later. If an API
// server is ready, etcd has a quorum however many control planes lack their data, because a recovery has removed their
// members. caExpired says that this run extends an expired CA, and cannot replace a member.
func (in Input) GuardData(caExpired bool) error {
	lost := in.Asked.DataLost
	var missing, other, here []string
	for _, m := range in.Seen.ControlPlanes() {
		if m.Facts.Cluster != in.Seen.ID {
			continue
		}
		if err := m.GuardUnbound(); err != nil {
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
			return exit.Unfit(name, "its etcd data is not missing", "leave `--accept data-loss="+name+"` out")
		}
	}
	if in.Aftermath != nil { // the recovery has asked
		lost = slices.Concat(lost, in.Aftermath.DataLost)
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
		return exit.Unfit(strange[0], "the etcd data on it belongs to another member, or to a restore that was not finished",
			"finish the restore, or mount the right disk at "+layout.Etcd+". If its own data is lost for good, "+
				giveUp(strange[0])+", and moves aside what is there")
	}
	missing = append(missing, other...)
	unconfirmed := slices.DeleteFunc(slices.Clone(missing), confirmed)
	switch {
	case len(missing) == 0:
		return nil
	case len(here) == 0:
		return exit.Unfit(sanitize.JoinWithAnd(missing), "the etcd data is missing, and no other control plane has any",
			remedy.MountHint+"If it is lost for good, `slipway backup restore BACKUP` makes the cluster again from a backup")
	case len(missing) >= len(here) && in.Outage != nil:
		return exit.Unfit(sanitize.JoinWithAnd(missing),
			fmt.Sprintf("the etcd data is missing, and %s alone cannot decide anything", sanitize.JoinWithAnd(here)),
			remedy.MountHint+fmt.Sprintf("If the disks are lost for good, "+
				"`slipway etcd recover --accept data-loss=%s` makes a cluster of what is left",
				strings.Join(missing, ",")))
	case len(unconfirmed) > 0:
		return exit.Unfit(unconfirmed[0], "its etcd data is missing: is the disk mounted?",
			remedy.MountHint+"If the disk is lost for good, "+giveUp(unconfirmed[0]))
	}
	return nil
}
