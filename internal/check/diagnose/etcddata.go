package diagnose

import (
	"slices"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/base/shellquote"
	"github.com/slipway/slipway/internal/node"
)

// damagedEtcd returns the finding about a member that cannot start from its data.
func damagedEtcd(e *Evidence, m *Machine) *finding {
	f := failure(etcdProcess.of(m.Name), "etcd's data is damaged").seen(m.DamagedData)
	return withWayToData(e, f, "", "`slipway apply` moves the data aside, and lets the member join as a new one")
}

// lacksEtcdData reports whether the data of the member on m is gone, or on a disk that is not mounted.
func lacksEtcdData(e *Evidence, m *Machine) bool {
	isMark := func(c node.Change) bool { return c.ID.IsFileWithPrefix(layout.EtcdMark) }
	isMissing := func(n DeclaredNode) bool { return n.Name == m.Name && n.Facts.EtcdData == node.EtcdDataMissing }
	return slices.ContainsFunc(m.Drift, isMark) || slices.ContainsFunc(e.Survey.Nodes, isMissing)
}

// missingEtcdData returns the finding about such a member.
func missingEtcdData(e *Evidence, m *Machine) *finding {
	f := failure(etcdProcess.of(m.Name), "etcd's data is missing from %s", layout.Etcd)
	return withWayToData(e, f, remedy.MountHint+"Otherwise: ",
		"`slipway apply --accept data-loss="+shellquote.Name(m.Name)+"` replaces the member")
}

// withWayToData gives f, which is about a member without usable data, its remedy. That begins with first, unless a
// planner has it. replace is the remedy of a cluster with a file, while other members have data.
func withWayToData(e *Evidence, f *finding, first, replace string) *finding {
	command, does := remedy.Restore, "makes the cluster again from a backup"
	if len(e.Survey.Planes.Planes) > 0 {
		command, does = e.Survey.Planes.Restore()
	}
	restore := "no member has intact data: " + command + " " + does
	mayHaveData := func(m Machine) bool {
		return m.DamagedData == "" && !lacksEtcdData(e, &m) && !e.Survey.Planes.IsEmpty(m.Name)
	}
	switch way := dataRemedy(e); {
	case way != "":
		f.turn = wayBack
		return f.fix("%s", way)
	case !e.HasFile:
		return f.fix("%s%s", first, damageRemedyOnNode(e, f.Node, restore))
	case !slices.ContainsFunc(controlPlanes(e), mayHaveData):
		f.turn = wayBack
		return f.fix("%s%s", first, restore)
	}
	return f.fix("%s%s", first, replace)
}

// damageRemedyOnNode returns the remedy for the member on this machine, which has no usable data. A command on a node
// cannot see the data of the other members.
func damageRemedyOnNode(e *Evidence, self, restore string) string {
	if !isDown(e) {
		return "`slipway reset` on " + self + " moves the data aside. Then join again"
	}
	running := e.Survey.Planes.Unexamined()
	if member := runningMember(e); member != nil {
		running = []string{member.Name}
	}
	if len(running) > 0 {
		return "`slipway reset --accept stale-node` on " + self + " moves the data aside. " +
			"etcd has no quorum, so go on with `slipway doctor` on " + shellquote.Name(running[0])
	}
	return "bring the other control planes back, if there are any. " + endFailedJoins(e, nil) + "If " + restore
}
