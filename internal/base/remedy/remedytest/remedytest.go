// Package remedytest has an operator who follows only the remedies that Slipway prints. The search for dead ends uses it
// in the simulation, and the torture tests on machines.
package remedytest

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/remedy"
)

// Problem is an error of a command, or a finding of doctor.
type Problem struct {
	Nodes  []string
	Text   string
	Remedy string // as it is printed
	remedy.Actions
}

// File is the part of a cluster file that remedies edit. The name of a control plane begins with "cp-", and that of a
// worker with "w-".
type File struct {
	Kubernetes string
	Nodes      []string
}

// Cluster is what an [Operator] can do.
type Cluster interface {
	// Run runs slipway with that file, these arguments and --yes. It returns the errors, or the failures that doctor finds.
	Run(f File, args []string) []Problem
	// Repair switches a living machine on, and repairs its SSH login and its links. It reports whether any was broken.
	Repair(node string) bool
	// Fingerprint returns a text that changes when the way back makes progress.
	Fingerprint() string
}

// Operator knows which machines and disks are dead, and nothing else about what has happened.
type Operator struct {
	File
	Cluster   Cluster
	At        string // the machine on which commands run, in a cluster that was made by hand
	Dead      []string
	Cleaned   []string // machines that have been reset, and have not joined again
	LostDisks []string // living machines whose disk for etcd is lost
	Spares    []string // one of them takes the place of each node of its role that is deleted
	// Placeholders fills in words such as BACKUP.
	Placeholders *strings.Replacer
	// Story has a line for each thing that the operator has done or read.
	Story []string
}

// mostCommands ends a way that is too long to be one.
const mostCommands = 20

// Run runs a command line of slipway, and adds it to the story.
func (o *Operator) Run(args ...string) []Problem {
	problems := o.Cluster.Run(o.File, args)
	o.Note(args, problems)
	return problems
}

// Note adds a command that has run to the story.
func (o *Operator) Note(args []string, problems []Problem) {
	o.Story = append(o.Story, o.At+"$ slipway "+strings.Join(args, " "))
	if len(problems) > 0 {
		p := problems[max(firstWithRemedy(problems), 0)]
		o.Story = append(o.Story, fmt.Sprintf("    %v %s", p.Nodes, strings.ReplaceAll(p.Text, "\n", " ")), "    => "+p.Remedy)
	}
}

func firstWithRemedy(problems []Problem) int {
	return slices.IndexFunc(problems, func(p Problem) bool { return p.Remedy != "" })
}

// Reach follows remedies until the command goal has no problems. It begins with the problems of the command line args.
// After any other command has succeeded, it runs goal. The error says where the operator is stuck.
func (o *Operator) Reach(goal string, args []string, problems []Problem) (err error) {
	seen := map[string]bool{}
	for len(problems) > 0 || args[0] != goal {
		if len(problems) == 0 {
			args = []string{goal}
		} else if args, err = o.follow(args, problems); err != nil {
			return err
		}
		state := fmt.Sprint(args, o.At, o.Cleaned, o.File, o.Cluster.Fingerprint())
		if seen[state] || len(seen) > mostCommands {
			return fmt.Errorf("the state repeats at slipway %s", strings.Join(args, " "))
		}
		seen[state] = true
		problems = o.Run(args...)
	}
	return nil
}

var (
	errNoRemedy = errors.New("there is no remedy that the operator can follow")

	asksForRepair = regexp.MustCompile(`\b[Bb]ring (\S+ ){0,6}back\b|\b[Rr]epair (the|its) (SSH|way)|\bport 2380\b|\bnodes need TCP\b|\bsshd\b|\bswitch (\S+ ){0,2}on\b`)
	givesUp       = regexp.MustCompile(`(--gone |delete node "|node lost |delete node |etcd remove |data-loss=)([\w,-]+)`)
	movesState    = regexp.MustCompile(`^mv \S+ \S+\.old$`)
	nodeName      = regexp.MustCompile(`\b(?:cp|w)-\d+\b`)
	place         = regexp.MustCompile(`^ (?:on ((?:(?:cp|w)-\d+(?:, | and )?)+)|there|on it|on th(?:at|e) machine)\b`)
	knownEdit     = regexp.MustCompile(`^(delete node|declare node|kubernetes =) "(.+)"$`)
)

// follow follows the first remedy among the problems of the command failed, and returns the next command. If that remedy
// asks for a repair, and a machine that it is about needs one, the same command runs again afterwards.
//
// Otherwise the operator makes the remedy's edits, and takes its first flag or command. It gives up only what is lost.
func (o *Operator) follow(failed []string, problems []Problem) (next []string, _ error) {
	i := firstWithRemedy(problems)
	if i < 0 {
		return nil, errNoRemedy
	}
	p := problems[i]
	if asksForRepair.MatchString(p.Remedy) && o.repair(problems[i:]) {
		return failed, nil
	}
	var action string
	action, o.At = o.firstAction(p)
	if name := o.wronglyGivenUp(action + " " + strings.Join(p.Edits, " ")); name != "" {
		return nil, fmt.Errorf("%w: it gives up %s, which is not lost", errNoRemedy, name)
	}
	for _, edit := range p.Edits {
		if err := o.edit(edit); err != nil {
			return nil, err
		}
	}
	switch words := strings.Fields(o.Placeholders.Replace(action)); {
	case strings.HasPrefix(action, "slipway "):
		return words[1:], nil
	case movesState.MatchString(action):
		o.Story = append(o.Story, "$ "+action)
		return failed, durable.Rename(words[1], words[2])
	case action != "" || len(p.Edits) > 0:
		return slices.Concat(failed, words), nil
	}
	return nil, errNoRemedy
}

// firstAction returns the flag or the command that the remedy names first, or "", and the machine to run it on. It leaves
// out commands of other programs, and those of kubectl unless they delete a Node.
//
// A command on a machine cannot see whether the others are dead, so its remedy has a branch for each case. There the
// operator also leaves out what needs a machine that is gone, or gives up one that lives.
func (o *Operator) firstAction(p Problem) (action, at string) {
	actions := slices.Concat(p.Commands, p.Flags)
	slices.SortFunc(actions, func(a, b string) int { return strings.Index(p.Remedy, a) - strings.Index(p.Remedy, b) })
	for _, action := range actions {
		if !strings.HasPrefix(action, "slipway ") && !strings.HasPrefix(action, "--") && !movesState.MatchString(action) {
			continue
		}
		if strings.HasPrefix(action, "slipway kubectl ") && !strings.Contains(action, " delete node ") {
			continue
		}
		if o.At != "" && o.wronglyGivenUp(action) != "" {
			continue
		}
		_, after, _ := strings.Cut(p.Remedy, action)
		found := place.FindStringSubmatch(after)
		if o.At == "" || found == nil {
			return action, o.At
		}
		names := nodeName.FindAllString(cmp.Or(found[1], fmt.Sprint(p.Nodes, p.Text)), -1)
		if names = slices.DeleteFunc(names, o.isGone); len(names) > 0 {
			return action, names[0]
		}
	}
	return "", o.At
}

// wronglyGivenUp returns a machine that the actions give up although it is not lost, or "".
func (o *Operator) wronglyGivenUp(actions string) string {
	for _, found := range givesUp.FindAllStringSubmatch(actions, -1) {
		for name := range strings.SplitSeq(found[2], ",") {
			isLost := o.isGone(name)
			if found[1] == "data-loss=" {
				isLost = slices.Contains(o.LostDisks, name)
			}
			if !isLost {
				return name
			}
		}
	}
	return ""
}

// isGone reports whether the named machine is dead, or has been reset.
func (o *Operator) isGone(name string) bool {
	return slices.Contains(o.Dead, name) || slices.Contains(o.Cleaned, name)
}

// repair repairs the living machines that the first of problems names, and reports whether any needed it. If that names
// none, the next one counts, and in the end all nodes do.
func (o *Operator) repair(problems []Problem) (repaired bool) {
	names := o.Nodes
	for _, p := range slices.Backward(problems) {
		if named := nodeName.FindAllString(fmt.Sprint(p.Nodes, p.Text, " ", p.Remedy), -1); named != nil {
			names = named
		}
	}
	if strings.Contains(problems[0].Remedy, "port 2380") { // a link has two ends
		names = slices.Concat(names, o.Nodes)
	}
	for _, name := range names {
		if !slices.Contains(o.Dead, name) && o.Cluster.Repair(name) {
			repaired, o.Story = true, append(o.Story, name+" is repaired")
		}
	}
	return repaired
}

// edit changes the cluster file.
func (o *Operator) edit(edit string) error {
	found := knownEdit.FindStringSubmatch(edit)
	if found == nil {
		return fmt.Errorf("%w: the edit %s is unknown", errNoRemedy, edit)
	}
	verb, name := found[1], found[2]
	nodes := slices.DeleteFunc(slices.Clone(o.Nodes), func(n string) bool { return n == name })
	spare := slices.IndexFunc(o.Spares, func(s string) bool { return s[0] == name[0] })
	switch {
	case verb == "kubernetes =":
		o.Kubernetes = name
	case verb == "declare node" && slices.Contains(o.Dead, name):
		return fmt.Errorf("%w: %s is dead", errNoRemedy, name)
	case verb == "declare node":
		nodes = append(nodes, name)
	case spare >= 0 && len(nodes) < len(o.Nodes):
		nodes, o.Spares = append(nodes, o.Spares[spare]), slices.Concat(o.Spares[:spare], o.Spares[spare+1:])
	}
	o.Nodes = slices.Sorted(slices.Values(nodes))
	o.Story = append(o.Story, fmt.Sprint("the file has ", o.Kubernetes, " ", o.Nodes))
	return nil
}
