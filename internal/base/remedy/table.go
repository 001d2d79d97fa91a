package remedy

import (
	"fmt"

	"github.com/slipway/slipway/internal/base/layout"
)

// Table has the remedies that depend on how a cluster is managed. A command chooses its column once. Each method is a
// row, with the text for a cluster file first.
type Table int

const (
	// WithFile is for a command that has the operator's cluster file.
	WithFile Table = iota
	// OnNode is for a command that runs on a machine of the cluster, without that file.
	OnNode
)

func (t Table) row(withFile, onNode string) string {
	return [...]string{WithFile: withFile, OnNode: onNode}[t]
}

// Repair names the command that repairs a machine. does says what that command does, and may be "".
func (t Table) Repair(does string) string {
	if does == "" {
		return t.row("`slipway apply`", joinAgain)
	}
	return t.row("`slipway apply` ", joinAgain+", ") + does
}

const joinAgain = "`slipway join` on the machine, as it was made (init, while it is the only control plane)"

// Join names the command that makes a machine join.
func (t Table) Join() string {
	return t.row("`slipway apply`",
		"`slipway join` on it; `slipway token create --print-join-command` prints the rest")
}

// UseAgain is for a control plane that has obeyed a stop notice.
func (t Table) UseAgain() string {
	return t.row("if the cluster file lacks today's control planes, get the current one; with them, `slipway apply` lets this machine join anew",
		"run `slipway reset --accept stale-node` on it, and join it again")
}

// LowerMTU says how pods get the MTU pod, which needs the MTU link on the machine's interface.
func (t Table) LowerMTU(pod, link int) string {
	return t.row(fmt.Sprintf("write mtu = %d in the network block and apply", pod),
		fmt.Sprintf("set MTU %d on this machine's interface: pods follow by themselves", link))
}

// InstallNetwork is for a cluster that waits for the user's pod network.
func (t Table) InstallNetwork() string {
	return t.row("add one to manifests in the cluster file or as a chart, "+
		"or install it with kubectl or Helm (`slipway kubeconfig` gives access); then run `slipway apply`",
		"install one with kubectl or Helm (KUBECONFIG="+layout.AdminConf+"), then run the same `slipway init` again")
}

// RestoreVersion is for a backup of another minor version of Kubernetes than the cluster's.
func (t Table) RestoreVersion(version string) string {
	return t.row(fmt.Sprintf("write `kubernetes = %q` into the file, restore, and upgrade afterwards", version),
		"go back to that with `--kubernetes "+version+"`, and the bundle of it; upgrade afterwards")
}

// RepairBeforeUpgrade is for a cluster of the version from that is not fit for an upgrade.
func (t Table) RepairBeforeUpgrade(from string) string {
	return t.row(fmt.Sprintf("write `kubernetes = %q` into the cluster file for now, and ", from), "") +
		"repair the cluster before you upgrade: `slipway doctor` says how"
}

// CatchUp is for a kubelet that is too old for an upgrade from the version from.
func (t Table) CatchUp(from string) string {
	return t.row(fmt.Sprintf("bring the machine back or take it out of the file, and first apply with `kubernetes = %q`", from),
		"bring it to a newer version first")
}

// Reverted is for a machine that has failed its change, and was put back.
func (t Table) Reverted() string {
	return "the cluster is served as before. `slipway doctor` looks for the cause; " +
		t.row("then run the same command again, or go back: the file as it was, or `slipway rollback` if the control planes must go back, too",
			"fix it and run the same command again to continue")
}

// NotReverted is for a machine that has failed its change, and could not be put back.
func (t Table) NotReverted() string {
	return t.row("`slipway doctor` says what is wrong there, and how to go on",
		"`slipway doctor` says what is wrong here; fix the cause and run the same command again to continue")
}

// GiveUp is for lost voters of etcd. command has the effect does, and needs the declared nodes of dead out of a cluster file.
func (t Table) GiveUp(command, does string, dead []string) string {
	plain := "if a machine that is away can come back with its disk, bring it back: nothing else is needed. " +
		"If they are gone for good, " + command + " " + does
	if len(dead) == 0 {
		return plain
	}
	return t.row(LossThen("run "+command+", which "+does, dead...), plain)
}

// Reconnect is for a control plane that is cut off from the others, which have etcd's quorum.
func (t Table) Reconnect() string {
	return "nothing needs to be recovered. Repair the way between the control planes, at port 2380" +
		t.row(", and the SSH login to each; check that the cluster file is up to date", "")
}

// FinishJoin is for a control plane whose member of etcd is a learner.
func (t Table) FinishJoin(node string) string {
	return t.row("finish the join: `slipway apply`", "run `slipway join` on "+node+" again. "+GiveUpByHand(node, true))
}

// NoMember is for a declared control plane that is no member of etcd.
func (t Table) NoMember(node string, hasQuorum bool) string {
	onNode := "" // the remedy for the quorum comes first
	if hasQuorum {
		onNode = "if it runs, `slipway reset` on " + node + " cleans it, and it can join again. " + GiveUpByHand(node, true)
	}
	return t.row("it becomes one with `slipway apply`. A control plane that was removed on purpose must leave the file, too", onNode)
}

// UnknownMember is for a member of etcd where no control plane is declared. The state directory may be behind the record.
func (t Table) UnknownMember(member string) string {
	return t.row("if it has left the cluster file, `slipway apply` removes it; ", "") +
		"if nobody knows it, `slipway etcd remove " + member + "`"
}

// StartMember follows the place of the logs of a declared member of etcd that is not healthy.
func (t Table) StartMember() string { return t.row("; `slipway apply` starts it again", "") }

// KeepMember is for the refusal to remove the member of a healthy control plane.
func (t Table) KeepMember() string {
	return t.row("", "`slipway reset` on that machine takes it out of the cluster in order; ") +
		"`--accept healthy-member` removes it all the same"
}

// MemberRemoved is for a control plane that file still declares, and whose member of etcd was removed.
func (t Table) MemberRemoved(node, file string) string {
	return t.row(file+" still declares "+node+" a control plane. To give it a new member: `slipway apply`",
		"Run `slipway reset` on "+node+": its etcd does not start any more, and its Node and its place among the control planes go with that.")
}

// EndStreams is for API servers that were not restarted after a revocation.
func (t Table) EndStreams() string {
	return "To end them" + t.row("", " on each of these machines, one after the other") + ": `slipway certs revoke --restart-only`"
}

// UnlistedCertificates names what slipway certs list cannot see, and how to see it.
func (t Table) UnlistedCertificates() []string {
	return [...][]string{OnNode: {"other machines: run `slipway certs list` there"}}[t]
}

// Renew is for a certificate that Slipway renews, and that is overdue or has expired.
func (t Table) Renew(expired bool) string {
	withFile := "`slipway certs renew`; `systemctl status slipway-renew.timer` on the machine shows whether the timer runs"
	if expired {
		withFile = "`slipway apply`"
	}
	return t.row(withFile, "on the machine: `slipway certs renew`")
}

// RenewKubelet is for a certificate that the kubelet renews, and that is overdue or has expired.
func (t Table) RenewKubelet(expired bool) string {
	if expired {
		return t.row("`slipway apply`", "`kubectl delete node NAME` and `slipway token create --print-join-command` on a control plane, "+
			"then the printed command on the machine")
	}
	return t.row("to renew it now: `slipway certs renew`", "the kubelet keeps trying")
}

// Extend is for a CA that ends soon or has ended.
func (t Table) Extend() string {
	return t.row("", "on every machine, control planes first: ") + "`slipway certs extend`"
}

// SetNetwork says how a setting of the network block gets a text or a boolean.
func (t Table) SetNetwork(name string, value any) string {
	setting := fmt.Sprintf("%s = %#v in the network block", name, value)
	onNode := "create the cluster from a file (init -f) with " + setting
	if name == "proxy" {
		onNode = fmt.Sprintf("create the cluster with --proxy %s", value)
	}
	return t.row("write "+setting, onNode)
}

// RangeSetting says where the range of pods or services is set.
func (t Table) RangeSetting(name string) string {
	return t.row(name+" = … in the network block", "--"+name+" of init")
}

// MissingAddress is for a node whose machine lacks its address.
func (t Table) MissingAddress() string {
	return t.row("correct the node's address in the file, or configure it on the machine; ssh_address is for reaching it by another",
		"give one of those with --address, or configure it on the machine")
}

// Register names the command that gives a machine its Node again.
func (t Table) Register() string {
	return t.row("`slipway apply`", "join again, with the command that `slipway token create --print-join-command` prints on a control plane")
}

// FinishUpgrade is for a change of version that is unfinished.
func (t Table) FinishUpgrade() string {
	return "finish it first: " + t.row("`slipway apply`", "`slipway upgrade plan` shows how")
}

// RaiseQuota follows the remedy for a full etcd whose quota could be as much as gib.
func (t Table) RaiseQuota(gib int64) string {
	return t.row(fmt.Sprintf(". If current data fills the database, write `etcd { quota_gib = %d }` into the cluster file, "+
		"and run `slipway apply` without other changes", gib), "")
}

// ComeForward is for a cluster that a Slipway from before release 1.0 has installed.
func (t Table) ComeForward() string {
	return t.row("run `slipway backup create cluster.slipway --recipients KEY`, and check the backup with "+
		"`slipway backup verify cluster.slipway --identity FILE --ca-hash HASH`. Then run `slipway destroy`, and "+
		"`slipway backup restore cluster.slipway --identity FILE --ca-hash HASH --accept replace-original`. "+
		"If the other machines have come forward already, run `slipway reset` on these",
		"make a backup, run `slipway reset` on every machine, restore the backup on one, and let the others join")
}

// StoppedMember follows the remedy for a member of etcd that does not run, while that on the machine other does.
func (t Table) StoppedMember(other string) string {
	return t.row("If its member has been removed, `slipway apply` lets it join again",
		"`slipway doctor` on "+other+" says whether it is still a member")
}
