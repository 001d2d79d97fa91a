package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/backup/recoveryplan"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// checkOperations finds the operations that have begun and not ended.
func checkOperations(e *Evidence) (out []*finding) {
	own := operation.of("")
	if refusal := cmp.Or(e.Survey.Restore, e.Survey.Recovery); refusal != nil {
		f := refusal.finding(own).fix("%s", dataRemedy(e))
		f.turn, out = wayBack, append(out, f)
	}
	for _, refusal := range e.Survey.Unfinished {
		out = append(out, refusal.finding(own))
	}
	switch c := e.Survey.Version; {
	case c.Unfinished() && c.Back:
		out = append(out, failure(own, "a change from Kubernetes %s to %s is being taken back, and that is unfinished", c.From, c.To).
			fix("`slipway rollback` finishes that"))
	case c.Unfinished():
		out = append(out, failure(own, "a change from Kubernetes %s to %s, begun %s, is unfinished", c.From, c.To, c.Begun.Format(time.DateTime)).
			fix("`slipway apply` with `kubernetes = %q` finishes it, `slipway rollback` takes it back", c.To))
	}
	if u := e.Survey.Upgrade; u != nil {
		out = append(out, Error{u.Description, nextUpgrade(e.Status, u)}.finding(own))
	}
	for _, a := range e.Survey.Away {
		if !isIntended(e, a) {
			out = append(out, leftOut(a))
		}
	}
	return out
}

// dataRemedy returns the way to an etcd that serves the right data, as the planners of a restore and a recovery have it.
// Any other change is refused before that. It is "" if none is needed.
func dataRemedy(e *Evidence) string {
	switch s, v := &e.Survey, withDamage(e); {
	case s.Restore != nil && e.HasFile && v.HasDead():
		v.Snapshot = "" // the operator has chosen a backup since
		return v.RestoreRemedy()
	case s.Restore != nil && v.MustStartOver():
		v.Snapshot = ""
		command, _ := v.Restore()
		return command + " replaces the data once more"
	case s.Restore != nil:
		return s.Restore.Remedy
	case v.IsLost():
		return v.Remedy()
	case s.Recovery != nil && v.HasUnfitSurvivor():
		return v.RestoreRemedy()
	case s.Recovery != nil && v.HasDead():
		return "finish the recovery: " + v.Needs(recoveryplan.Command{}).String()
	case s.Recovery != nil:
		return s.Recovery.Remedy
	}
	return ""
}

// withDamage returns the view of the control planes. During a restore or a recovery, it adds the damage that only doctor has found.
func withDamage(e *Evidence) recoveryplan.View {
	v := e.Survey.Planes
	if e.Survey.Restore == nil && e.Survey.Recovery == nil {
		return v
	}
	v.Planes = slices.Clone(v.Planes)
	for i, p := range v.Planes {
		if slices.ContainsFunc(e.Machines, func(m Machine) bool { return m.Name == p.Name && m.DamagedData != "" }) {
			v.Planes[i].Unfit = "has damaged data"
		}
	}
	return v
}

// repairCommand returns what to run in place of the command apply. An unfinished change of version refuses all else.
func repairCommand(e *Evidence, apply string) string {
	switch c := e.Survey.Version; {
	case c.Unfinished() && c.Back:
		return "`slipway rollback`"
	case c.Unfinished():
		return fmt.Sprintf("%s with `kubernetes = %q`", apply, c.To)
	}
	return apply
}

// followVersionChange gives the findings that an apply would repair their [repairCommand].
func followVersionChange(e *Evidence, all []*finding) {
	const apply = "`slipway apply`"
	for _, f := range all {
		if rest, is := strings.CutPrefix(f.Remedy, apply); is && f.part.kind != operation {
			f.Remedy = repairCommand(e, apply) + rest
		}
	}
}

// checkLeftBehind finds the Ready nodes that the last upgrade has skipped. They may lack the images of the cluster's own pods.
func checkLeftBehind(e *Evidence) (out []*finding) {
	c := e.Survey.Version
	if c.To == "" || c.Unfinished() || c.Back {
		return nil
	}
	for _, n := range e.Status.Nodes {
		isDue := func(d DeclaredNode) bool { return d.Name == n.Name && d.Kubernetes == c.To }
		if !n.Ready || n.Version != c.From || !slices.ContainsFunc(e.Survey.Nodes, isDue) {
			continue
		}
		out = append(out, advice(containerRuntime.of(n.Name), "still has Kubernetes %s, although the cluster has %s", c.From, c.To).
			fix("`slipway apply` upgrades it"))
	}
	return out
}

// nextUpgrade returns the remedy that names the next command of an upgrade by hand.
func nextUpgrade(s *status.Status, u *Upgrade) string {
	lacksEtcd := func(name string) bool {
		return slices.ContainsFunc(s.Etcd, func(m status.EtcdMember) bool {
			return m.Node == name && kubeversion.MinorsBetween(m.Version, u.Etcd) == 1
		})
	}
	for _, role := range []config.Role{config.ControlPlane, config.Worker} {
		for _, n := range s.Nodes {
			if n.Role == string(role) && n.Joined && (n.Version != u.To || lacksEtcd(n.Name)) {
				return "go on with `slipway upgrade node` on " + n.Name + ". " + remedy.GiveUpByHand(n.Name, role == config.ControlPlane)
			}
		}
	}
	return "`slipway upgrade finish` ends it"
}

// isIntended reports whether a's machine should be out now. It is not if slipway maintain has left it out, or if slipway
// start has gone on without it.
func isIntended(e *Evidence, a Absence) bool {
	if a.Stopped {
		return !slices.ContainsFunc(e.Status.Nodes, func(n status.Node) bool { return n.Joined && !n.Away })
	}
	return a.Manual || strings.HasPrefix(e.Status.Operation, "slipway maintain ")
}

const stoppedRemedy = "it takes no pods until %s"

// leftOut returns the finding about an absence that is not intended.
func leftOut(a Absence) *finding {
	f := failure(operation.of(a.Node), "is %s", a.State).on(a.Node)
	if a.Stopped {
		return f.fix(stoppedRemedy, a.End)
	}
	return f.seen("maintain has failed there, or was interrupted").fix("run the same `slipway maintain` again. To give that up: %s", a.End)
}

// checkAway finds the machines that are out on purpose. That explains their silence and their cordons.
func checkAway(e *Evidence) (out []*finding) {
	for _, a := range e.Survey.Away {
		if !isIntended(e, a) {
			continue
		}
		f := failure(hardware.of(a.Node), "the machine is %s", a.State).fix("`slipway maintain` brings it back")
		if a.Stopped {
			f.fix(stoppedRemedy, a.End)
		} else if a.Manual {
			f.fix("when the work is done: %s", a.End)
		}
		f.Warning, f.intended = !a.Stopped, !a.Stopped
		cordoned := *f
		f.listed, cordoned.part = true, cordon.of(a.Node)
		out = append(out, f, &cordoned)
	}
	return out
}

// awayNodes names the machines that are out for maintenance, or that a command has left so.
func (e *Evidence) awayNodes() (names []string) {
	for _, a := range e.Survey.Away {
		names = append(names, a.Node)
	}
	return names
}

// isOutOnPurpose reports whether the named machine is out for maintenance, or stopped with its cluster.
func isOutOnPurpose(e *Evidence, name string) bool {
	return slices.ContainsFunc(e.Survey.Away, func(a Absence) bool { return a.Node == name && isIntended(e, a) })
}

// checkStateDirectory finds a state directory that cannot be written. That matters only if something must be repaired:
// one that serves a monitor may be read-only on purpose.
func checkStateDirectory(e *Evidence, others []*finding) []*finding {
	fails := func(f *finding) bool { return !f.Warning && e.age(f.due) >= 0 }
	if e.Survey.Unwritable == nil || !slices.ContainsFunc(others, fails) {
		return nil
	}
	f := failure(operation.of("state directory"), "no command can save the cluster's state").seen(e.Survey.Unwritable.Message).fix("%s", e.Survey.Unwritable.Remedy)
	f.turn = urgent
	return []*finding{f}
}
