// Package life decides whether a machine runs that a command cannot work on. It is the one test of life: doctor, status,
// a recovery, a restore and the removal of a node all call [Judge], so that none offers what another refuses. It does no I/O.
package life

import (
	"fmt"
	"net/netip"

	"github.com/slipway/slipway/internal/base/sanitize"
)

// Signs is what was seen of a machine. The zero value is a machine of which nothing was heard.
type Signs struct {
	Node      string
	Login     Login
	Power     Power
	Ports     []Port // those of etcd and the API server that accept connections
	Heartbeat bool   // its kubelet has reported after the login had failed; an earlier report proves nothing
}

// Login is the outcome of a login over SSH.
type Login struct {
	Result  LoginResult
	Detail  string     // the error or its phase; for [MixedUp], the node that has answered
	Address netip.Addr // for [MixedUp], where that node has answered
	File    string     // for [MixedUp], the cluster file
}

// LoginResult says how far a login has come.
type LoginResult int

// The values of [LoginResult].
const (
	NotTried     LoginResult = iota
	OutOfReach               // the command runs on another node, and logs in nowhere
	Unanswered               // nothing has proved the machine's host key
	Inconclusive             // it failed before it reached the machine, as with a broken bastion
	OtherHostKey             // known_hosts has another key for the address
	Refused                  // sshd has answered, and the login has failed
	Stalled                  // the machine has proved its host key and then stopped answering, as one with a hanging disk does
	Accepted
	Replaced // the machine is another node by now
	MixedUp  // the machine is another control plane of this cluster, which the cluster file has elsewhere
)

// Power is the answer of a machine's BMC.
type Power struct {
	Asked bool
	Off   bool
	Error string // why there is no answer
}

// Port is a port of a control plane that accepts connections.
type Port struct {
	At     netip.AddrPort
	Server Server
}

// Server says what listens at a [Port].
type Server int

// The values of [Server].
const (
	UnknownServer  Server = iota
	ForeignServer         // no CA of this cluster has signed its certificate
	VotingMember          // a member of etcd that serves a read which needs a quorum
	ReadyAPIServer        // an API server that is ready
)

// Liveness says what the signs of life prove about a machine. A larger value outweighs a smaller one.
type Liveness int

const (
	// Silent means that the machine shows no sign of life. It may be dead, or cut off.
	Silent Liveness = iota
	// Untested means that SSH failed before it reached the machine, as with a broken bastion.
	Untested
	// Off means that the machine runs nothing of this node: its BMC reports Off, or it was installed again.
	Off
	// Alive means that the machine runs.
	Alive
	// Serving means that its etcd member votes, or its API server is ready. So etcd has a quorum.
	Serving
)

// Verdict is the result of [Judge].
type Verdict struct {
	Liveness Liveness
	// Seen is the evidence, as one line that follows the node's name: "takes connections at 10.0.0.12, port 2379".
	Seen string
	// Remedy says how to get past a machine that is not [Silent] or [Off].
	Remedy string
}

// Runs reports whether the machine has shown a sign of life.
func (v Verdict) Runs() bool { return v.Liveness >= Alive }

// MayBeGivenUp reports whether the operator's word is enough to go on without the machine.
func (v Verdict) MayBeGivenUp() bool { return v.Liveness == Silent || v.Liveness == Off }

// RepairLogin is the remedy for a machine that may run, and that the command cannot log in to.
const RepairLogin = "repair the SSH login, or switch the machine off; then run this again"

// Judge returns what the strongest of the signs proves.
func Judge(s Signs) Verdict {
	strongest := s.Login.judge()
	for _, sign := range s.judgeOthers() {
		switch {
		case sign.Liveness > strongest.Liveness:
			strongest = sign
		case sign.Liveness == Silent && strongest.Liveness < Off:
			strongest.Seen += ", and " + sign.Seen
		}
	}
	strongest.Seen = sanitize.Line(strongest.Seen)
	return strongest
}

// judgeOthers returns a verdict for each sign but the login.
func (s Signs) judgeOthers() (each []Verdict) {
	remedy := RepairLogin
	if s.Login.Result == OutOfReach {
		remedy = "repair that machine, switch it off, or run `slipway reset --accept stale-node` on " + sanitize.Line(s.Node) + "; then run this again"
	}
	if s.Power.Asked {
		each = append(each, s.Power.judge(s.Node))
	}
	if s.Login.Result != Replaced { // otherwise another node listens there
		for _, p := range s.Ports {
			each = append(each, p.judge(remedy))
		}
	}
	if s.Heartbeat {
		each = append(each, Verdict{Alive, "has a kubelet that reports", remedy})
	}
	return each
}

func (l Login) judge() Verdict {
	switch l.Result {
	case Unanswered:
		return Verdict{Liveness: Silent, Seen: "does not answer (" + l.Detail + ")"}
	case Inconclusive:
		return Verdict{Untested, "may be running (" + l.Detail + ")", RepairLogin}
	case OtherHostKey:
		return Verdict{Liveness: Silent, Seen: "has another SSH host key at its address"}
	case Refused:
		return Verdict{Alive, "may be running: the SSH login fails (" + l.Detail + ")", RepairLogin}
	case Stalled:
		return Verdict{Alive, "answers over SSH, and then stalls (" + l.Detail + ")", RepairLogin}
	case Accepted:
		return Verdict{Alive, "answers over SSH", "to give the machine up, switch it off; then run this again"}
	case Replaced:
		return Verdict{Liveness: Off, Seen: "is another node by now"}
	case MixedUp:
		return Verdict{Alive, "answers over SSH as " + l.Detail + " of this cluster",
			fmt.Sprintf("in %s, give %s the address %s; then run this again", l.File, sanitize.Line(l.Detail), l.Address)}
	}
	return Verdict{Liveness: Silent, Seen: "does not answer"}
}

// judge takes an error for no proof, because a dead machine's BMC may be dead, too.
func (p Power) judge(node string) Verdict {
	switch {
	case p.Error != "":
		return Verdict{Liveness: Silent, Seen: "its BMC does not confirm that it is off: " + p.Error}
	case p.Off:
		return Verdict{Liveness: Off, Seen: "is off, as its BMC reports"}
	}
	return Verdict{Alive, "is not off, as its BMC reports",
		"switch the machine off, and run this again. While the node is in the cluster file: `slipway node power off " + node + "`"}
}

func (p Port) judge(remedy string) Verdict {
	listens := fmt.Sprintf("takes connections at %s, port %d", p.At.Addr(), p.At.Port())
	switch p.Server {
	case ForeignServer:
		return Verdict{Liveness: Silent, Seen: "another cluster " + listens}
	case VotingMember:
		return Verdict{Serving, listens + ", where its etcd member votes", remedy}
	case ReadyAPIServer:
		return Verdict{Serving, listens + ", where its API server is ready", remedy}
	}
	return Verdict{Alive, listens, remedy}
}
