// Package remedy turns what a message tells the operator to do into data, and into text that works when it is pasted.
//
// A message is a sentence. It has each action between backquotes:
//
//	bring it back first: `slipway node in w-1`
//	if the disk is lost for good, add `--accept data-loss=cp-1`
//	write `kubernetes = "1.37.3"` into the cluster file
//	`delete node "cp-2"` from the cluster file
//
// The code that writes a message does not know how the operator has named the cluster. A [Call] adds that when the
// message is printed. Untrusted text must pass sanitize.Line first, which removes backquotes.
//
// A struct would not do: a remedy passes through errors, warnings and findings, often inside a longer sentence.
// A pipe that the operator has given as /dev/fd/N is gone when a command is pasted.
package remedy

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
)

// Actions are the parts of a message that a program can use. They may be alternatives, and may have placeholders in
// upper case: the sentence says when and where each applies.
type Actions struct {
	Commands []string `json:"commands,omitempty"` // lines for a POSIX shell
	Flags    []string `json:"flags,omitempty"`    // to add to the command that has failed
	Edits    []string `json:"edits,omitempty"`    // HCL for the cluster file, or delete node "NAME", or declare node "NAME"
}

// Call returns the flags, quoted for a shell, that make slipway with these arguments use the same cluster as the
// operator's call. A nil Call adds none. For kubectl, flags that begin with --kubeconfig name the cluster without slipway.
type Call func(args []string) (flags []string)

// programs are the words with which a command in a remedy can begin.
const programs = "age-keygen|apt-get|cd|chmod|chown|crictl|dnf|du|find|firewall-cmd|for|hostnamectl|install|ip|journalctl|kill|" +
	"kubeadm|kubectl|make|mount|mv|nft|ps|rm|sed|slipway|ss|ssh-keygen|sudo|sysctl|systemctl|systemd-cgtop|timedatectl"

var (
	quoted  = regexp.MustCompile("`[^`]+`")
	command = regexp.MustCompile(`^(` + programs + `) |^\w+=\$\(`) // or with an assignment
	edit    = regexp.MustCompile(`^[a-z_]+ [={]|^(delete|declare) node "`)
)

// Parse returns message without its backquotes, and its actions. The commands of slipway and kubectl name the cluster in both.
// Other text between backquotes stays as it is.
func (c Call) Parse(message string) (text string, a Actions) {
	add := func(list *[]string, action string) string {
		if !slices.Contains(*list, action) {
			*list = append(*list, action)
		}
		return action
	}
	text = quoted.ReplaceAllStringFunc(message, func(match string) string {
		switch action := strings.Trim(match, "`"); {
		case command.MatchString(action):
			return add(&a.Commands, c.complete(action))
		case strings.HasPrefix(action, "--"):
			return add(&a.Flags, action)
		case edit.MatchString(action):
			return add(&a.Edits, action)
		}
		return match
	})
	return text, a
}

// Text returns the text of [Call.Parse].
func (c Call) Text(message string) string {
	text, _ := c.Parse(message)
	return text
}

// AskDoctor is the remedy for a failure that may have any cause.
const AskDoctor = "`slipway doctor` looks for the cause, and says how to go on"

// Restore is the command for a cluster that has no intact copy of etcd's data left.
const Restore = "`slipway backup restore BACKUP`"

// ReplaceCorrupt is the remedy for a member of etcd whose data differs. The order matters: the alarm CORRUPT returns while
// that member runs, and a removal needs the cluster's Lease, which nobody can write during the alarm.
const ReplaceCorrupt = "`slipway etcd status` shows which member differs. Stop it on its machine: " +
	"`mv /etc/kubernetes/manifests/etcd.yaml /root/`. When it is down, run `slipway etcd alarm disarm --accept corrupt-data`. " +
	"Then run `slipway etcd remove NAME` and `slipway apply`; in a cluster made by hand, run `slipway reset` on it, and join again. " +
	"If no majority holds the same data, stop no member, and run `slipway backup restore BACKUP --accept break-lock`"

// mostNamed limits the nodes in one remedy. The next run of doctor names the others.
const mostNamed = 10

// Loss returns the remedy for declared nodes whose machines do not answer. There must be at least one.
func Loss(nodes ...string) string {
	nodes = nodes[:min(len(nodes), mostNamed)]
	return LossThen("run "+ApplyWithout(nodes...), nodes...)
}

// ApplyWithout returns the command that removes dead nodes, which have left the cluster file.
func ApplyWithout(nodes ...string) string {
	return "`slipway apply --gone " + strings.Join(nodes, ",") + "`"
}

// LossThen is like [Loss]. then says what follows the edit of the cluster file.
func LossThen(then string, nodes ...string) string {
	text := "bring it back: check its power, its network and its sshd. If it is gone for good, %s from the cluster file, " +
		"add a spare machine if you have one, and %s"
	if len(nodes) > 1 {
		text = "bring them back: check their power, their network and their sshd. If they are gone for good, %s from the cluster file, " +
			"add spare machines if you have some, and %s"
	}
	return fmt.Sprintf(text, Deletions(nodes...), then)
}

// Deletions returns the edits that take nodes out of the cluster file.
func Deletions(nodes ...string) string {
	var edits []string
	for _, name := range nodes {
		edits = append(edits, fmt.Sprintf("`delete node %q`", name))
	}
	return strings.Join(edits, " and ")
}

// MatchPodRange is the remedy for pods outside the declared range. kube-proxy and the firewall take their traffic for
// that of strangers.
const MatchPodRange = "give your pod network the range of pods in the network block, such as with Calico's IPPool or Cilium's ipam.mode=kubernetes"

// BringBack is the remedy of a command that finds a machine silent, and has not seen enough of the others to replace it.
const BringBack = "bring it back: check its power, its network and its sshd. If it is gone for good, `slipway doctor` says how to go on"

// CheckPeers is the remedy for members of etcd that have their data, and do not come to a quorum.
const CheckPeers = "check port 2380 between the control planes. If that is open, " + AskDoctor

// Declare returns the remedy for a node that has left the cluster file too early.
func Declare(node string) string {
	return fmt.Sprintf("`declare node %q` in the cluster file again", node)
}

// LossByHand is [Loss] for one node of a cluster that was made by hand, seen from another machine.
func LossByHand(node string, isControlPlane bool) string {
	return "bring it back: check its power and its network. If it runs, `slipway doctor` on " + node + " says what is wrong. " +
		GiveUpByHand(node, isControlPlane)
}

// GiveUpByHand returns the sentence that says how a dead node leaves a cluster that was made by hand.
func GiveUpByHand(node string, isControlPlane bool) string {
	if isControlPlane {
		return "If it is gone for good: `slipway etcd remove " + node + "`"
	}
	return "If it is gone for good: `slipway kubectl delete node " + node + "`"
}

// MountHint begins the remedy for missing etcd data: it tells the user to mount the data disk. It ends with a space.
const MountHint = "mount the disk that belongs at " + layout.Etcd + "; etcd then starts by itself within minutes. "
