package diagnose

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/slipway/slipway/internal/backup/recoveryplan"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check/life"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// checkLogin is the remedy for a machine that runs and cannot be examined, if the error has none.
const checkLogin = "check sshd, the firewall and the disk on its console"

// unreached returns the finding about a machine that cannot be examined. It offers to give the machine up only if the
// commands that do so would accept that.
func unreached(e *Evidence, m *Machine) *finding {
	f := failure(login.of(m.Name), "the machine cannot be examined over SSH").seen(m.Unreached).fix("%s", cmp.Or(m.LoginRemedy, checkLogin))
	f.listed = !isOutOnPurpose(e, m.Name)
	if slices.ContainsFunc(e.Survey.Away, func(a Absence) bool { return a.Node == m.Name && !a.Stopped }) {
		f.maybeFrom(hardware.of(m.Name))
	}
	verdict := life.Judge(m.Signs)
	withoutBMC := life.Judge(life.Signs{Login: m.Signs.Login, Ports: m.Signs.Ports, Heartbeat: m.Signs.Heartbeat})
	switch {
	case verdict.Runs() && withoutBMC.MayBeGivenUp() && m.LoginRemedy == "": // it may have crashed
		f.part, f.What = hardware.of(m.Name), "the machine does not answer, although its power is on"
		return f.fix("%s. To give it up, first: `slipway node power off %s`", checkLogin, m.Name)
	case verdict.Runs():
		f.What += ", although it runs"
		return f.seen("it " + verdict.Seen)
	case m.Role == config.ControlPlane && verdict.Liveness == life.Silent && e.ServingEndpoint != "":
		f.turn = repair // after the machines that are known to run
		return f.seen("an API server is ready at " + e.ServingEndpoint + ", so it may only be cut off")
	case !verdict.MayBeGivenUp():
		return f
	case m.LoginRemedy != "": // another machine answers at its address, or this one with a new identity
		f.part, f.What = hardware.of(m.Name), "the machine "+verdict.Seen
		return f.fix("%s. Otherwise %s", m.LoginRemedy, lossRemedy(e, m))
	}
	f.part, f.turn, f.What = hardware.of(m.Name), wayBack, "the machine does not answer"
	return f.fix("%s", lossRemedy(e, m))
}

// lossRemedy returns the way on without the silent machine m. It gives up all silent machines with one command, so they
// get the same remedy, and their findings become one.
func lossRemedy(e *Evidence, m *Machine) string {
	var silent []string
	for _, o := range e.Machines {
		if o.isSilent() && (o.Name == m.Name || !isOutOnPurpose(e, o.Name)) {
			silent = append(silent, o.Name)
		}
	}
	if way := dataRemedy(e); way != "" {
		return withoutMachines(way, silent)
	}
	if restore := restoreAfterTotalLoss(e); restore != "" {
		return remedy.LossThen("run "+restore, silent...)
	}
	if s := e.Survey.Planes.State; s != nil && !s.HasServed() && recoveryplan.LacksMajority(s, silent) {
		return remedy.LossThen("run "+recoveryplan.BeginAgain+": etcd has never started", silent...)
	}
	if c := e.Survey.Version; c.Unfinished() && c.Back {
		return remedy.LossThen("run `slipway rollback`", silent...)
	}
	for _, a := range e.Survey.Away {
		if !a.Stopped && !isIntended(e, a) && !slices.Contains(silent, a.Node) { // an apply may need it
			return remedy.LossThen("run "+a.End+", and then `slipway apply`", silent...)
		}
	}
	if e.Survey.Version.Unfinished() {
		return remedy.LossThen("run "+repairCommand(e, remedy.ApplyWithout(silent...)), silent...)
	}
	if n := find(e.Nodes.Items, "", m.Name); len(silent) == 1 && n != nil && kube.NotReadyReason(n) != "" {
		return remedy.Loss(m.Name) + ". To move only its pods while it is off: `slipway node lost " + m.Name + "`"
	}
	return remedy.Loss(silent...)
}

// restoreAfterTotalLoss returns the command of a restore, and what it does, if all control planes of the cluster are
// silent. A spare that has not joined yet does not count. Otherwise it returns "".
func restoreAfterTotalLoss(e *Evidence) string {
	v, planes := e.Survey.Planes, controlPlanes(e)
	v.LacksKeys = e.Status == nil
	planes = slices.DeleteFunc(planes, func(m Machine) bool { return v.IsSpare(m.Name) || (v.LacksKeys && isBareAmongNodes(e, m)) })
	if len(planes) == 0 || slices.ContainsFunc(planes, func(m Machine) bool { return !m.isSilent() }) {
		return ""
	}
	if len(v.Planes) == 0 { // nothing has looked at etcd
		for _, m := range planes {
			v.Planes = append(v.Planes, recoveryplan.Plane{Name: m.Name})
		}
	}
	command, does := v.Restore()
	return command + ", which " + does
}

// isBareAmongNodes reports whether m answers and has no Kubernetes, although another declared machine has.
func isBareAmongNodes(e *Evidence, m Machine) bool {
	isNode := func(other Machine) bool { return other.Unreached == "" && !isBare(&other) }
	return m.Unreached == "" && isBare(&m) && slices.ContainsFunc(e.Machines, isNode)
}

// withoutMachines returns the remedy way, which also deletes the silent machines from the cluster file.
func withoutMachines(way string, silent []string) string {
	_, actions := remedy.Call(nil).Parse(way)
	if len(actions.Edits) == 0 {
		return remedy.LossThen("go on: "+way, silent...)
	}
	var edits []string
	for _, name := range silent {
		if edit := fmt.Sprintf("delete node %q", name); !slices.Contains(actions.Edits, edit) {
			edits = append(edits, "`"+edit+"`")
		}
	}
	if len(edits) == 0 {
		return way
	}
	return way + ". Before that, also " + sanitize.JoinWithAnd(edits) + ", unless you can bring them back"
}

// isSilent reports whether m cannot be examined, and shows no sign of life.
func (m *Machine) isSilent() bool { return m.Unreached != "" && life.Judge(m.Signs).MayBeGivenUp() }

func (e *Evidence) isUnreached(name string) bool {
	return slices.ContainsFunc(e.Machines, func(m Machine) bool { return m.Name == name && m.Unreached != "" })
}

// mayRunUnseen reports whether the named machine cannot be examined, although it may run.
func (e *Evidence) mayRunUnseen(name string) bool {
	return slices.ContainsFunc(e.Machines, func(m Machine) bool { return m.Name == name && m.Unreached != "" && !m.isSilent() })
}

// servesElsewhere reports whether control planes that cannot be examined keep the cluster at work.
func (e *Evidence) servesElsewhere() bool {
	return e.ServingEndpoint != "" || slices.ContainsFunc(e.Machines, func(m Machine) bool { return life.Judge(m.Signs).Liveness == life.Serving })
}
