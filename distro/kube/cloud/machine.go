package cloud

import (
	"errors"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/distro/kube/bmc"
)

// How long to wait before a BMC is asked again.
const (
	askSoon    = 2 * time.Second  // its node is silent
	askUsually = time.Minute      // so that a broken BMC is known before it is needed
	askRefused = 10 * time.Minute // BMCs lock an account after a few wrong passwords
)

// fresh is how long an answer is good enough to act on.
const fresh = 5 * time.Second

// answer is what a BMC said.
type answer struct {
	bmc.Machine
	err error
	at  time.Time
}

// machine is what is known of one machine with a BMC.
type machine struct {
	bmc      bmc.BMC
	pending  chan answer // nil unless the BMC is being asked
	last     answer
	offSince time.Time // the first answer Off since the last one that said otherwise
	belied   bool      // the node sent heartbeats while the BMC said Off
	loss     loss
}

// loss is what was done since a node fell silent.
type loss struct {
	fenced time.Time // when the BMC was last told to switch the machine off
	spared string    // why it was not
	moved  bool      // the pods are deleted
}

// due reports whether the BMC should be asked now.
func (m *machine) due(now time.Time, h *heartbeat) bool {
	wait := askUsually
	switch {
	case m.problem() == bmc.LoginRefused:
		wait = askRefused
	case h.silent && !m.loss.moved, m.last.Power == bmc.Off && h.last.After(m.last.at):
		wait = askSoon
	}
	return m.pending == nil && now.Sub(m.last.at) >= wait
}

// problem is why the last answer is of no use; "" if it is.
func (m *machine) problem() bmc.Reason {
	if e, ok := errors.AsType[*bmc.Error](m.last.err); ok {
		return e.Reason
	}
	return ""
}

// is reports whether the machine is known to be in that state right now.
func (m *machine) is(now time.Time, p bmc.Power) bool {
	return m.last.Power == p && now.Sub(m.last.at) < fresh
}

// note takes in an answer about n. An answer that is evidently about another machine becomes an error: a slip in the cluster file must
// neither switch that one off, nor move the pods of a machine that runs.
func (m *machine) note(a answer, h *heartbeat, n *corev1.Node, all []*corev1.Node) {
	if m.last.at.IsZero() { // as an earlier leader found it. A kubelet that forges this only keeps its pods from moving.
		m.belied = reported(n).Reason == string(bmc.WrongMachine)
	}
	switch {
	case a.err != nil:
	case a.Power != bmc.Off:
		m.belied, m.offSince = false, time.Time{}
	case m.offSince.IsZero():
		m.offSince = a.at
	case h.last.Sub(m.offSince) > fresh:
		m.belied = true
	}
	m.last = a
	wrong := func(what string) { m.last = answer{at: a.at, err: &bmc.Error{Reason: bmc.WrongMachine, What: what}} }
	if m.belied && a.err == nil {
		wrong("the BMC says that its machine is off, but the node was running")
	}
	if a.UUID == "" || hasUUID(n, a.UUID) {
		return
	}
	for _, other := range all { // to differ from n's proves nothing: some vendors report another UUID than the kernel does
		if hasUUID(other, a.UUID) {
			wrong("the BMC manages the machine of " + other.Name)
		}
	}
}

func hasUUID(n *corev1.Node, uuid string) bool {
	return strings.EqualFold(strings.ReplaceAll(n.Status.NodeInfo.SystemUUID, "-", ""), strings.ReplaceAll(uuid, "-", ""))
}
