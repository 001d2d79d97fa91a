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
	// IsRefusal says that this is the error of a command which has changed nothing.
	IsRefusal bool
}

// Part is what a remedy can ask the operator to repair without Slipway.
type Part int

const (
	Access  Part = iota // a machine's power, its links and its SSH login
	Disk                // it is full, read-only, or hangs
	HostKey             // known_hosts has a former one
)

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
	// Repair repairs a part of a living machine, and reports whether that was broken. The node "" is the operator's computer.
	Repair(node string, part Part) bool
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
	// Refused lists the commands that a remedy has named, and that Slipway has then refused.
	Refused []string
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
		isAdvised, advisedAt, advisedBy := false, o.At, args[0]
		switch {
		case len(problems) == 0:
			args = []string{goal}
		case o.repair(problems): // the same command runs again
		default:
			if args, err = o.follow(args, problems); err != nil {
				return err
			}
			isAdvised = true
		}
		state := fmt.Sprint(args, o.At, o.Cleaned, o.File, o.Cluster.Fingerprint())
		if seen[state] || len(seen) > mostCommands {
			return fmt.Errorf("the state repeats at slipway %s", strings.Join(args, " "))
		}
		seen[state] = true
		problems = o.Run(args...)
		if isAdvised && len(problems) > 0 && problems[0].IsRefusal && !o.wasOutOfSight(problems[0], advisedAt, advisedBy) {
			o.Refused = append(slices.Clip(o.Refused), "slipway "+strings.Join(args, " ")+": "+problems[0].Text)
		}
	}
	return nil
}

// wasOutOfSight reports whether the command advisedBy on the machine advisedAt could not know of p. By hand, it does not
// see the disk of another machine. Only doctor looks for dead webhooks before it writes. Only a start can tell a dead
// machine from one that a stop has switched off. And only a restore reads the backup that the operator has chosen.
// Only a plan compares the file with the record, and no remedy accepts a revert for the operator.
func (o *Operator) wasOutOfSight(p Problem, advisedAt, advisedBy string) bool {
	isOtherDisk := o.At != advisedAt && asksForDisk.MatchString(p.Remedy)
	isWebhook := advisedBy != "doctor" && strings.Contains(p.Remedy, "webhookconfiguration")
	isOlderBackup := advisedBy != "backup" && strings.Contains(p.Remedy, "--accept older-backup")
	isRevert := advisedBy == "doctor" && strings.Contains(p.Remedy, "--accept revert=")
	return isOtherDisk || isWebhook || isOlderBackup || isRevert || strings.Contains(p.Remedy, "--min-workers")
}

var (
	errNoRemedy = errors.New("there is no remedy that the operator can follow")

	asksForAccess = regexp.MustCompile(`\b[Bb]ring (\S+ ){0,6}back\b|\b[Rr]epair (the|its) (SSH|way)|\bport 2380\b|\bnodes need TCP\b|\bsshd\b|\bswitch (\S+ ){0,2}on\b`)
	asksForDisk   = regexp.MustCompile(`\b[Ff]ree (\S+ ){0,2}space\b|\b[Mm]ake room\b|\bdu -xh\b|\bremount,rw\b|\b(writable|read-write)\b|\bcheck [^.;]*\bdisks?\b`)
	asksForKey    = regexp.MustCompile(`\bssh-keygen -f \S+ -R\b`)
	kubectlRepair = regexp.MustCompile(`^slipway\skubectl (delete node|(patch|delete) \w+webhookconfiguration) `)
	shellWord     = regexp.MustCompile(`'[^']*'|\S+`)
	givesUp       = regexp.MustCompile(`(--gone |delete node "|node lost |delete node |etcd remove |data-loss=)([\w,-]+)`)
	movesState    = regexp.MustCompile(`^mv \S+ \S+\.old$`)
	nodeName      = regexp.MustCompile(`\b(?:cp|w)-\d+\b`)
	place         = regexp.MustCompile(`^ (?:on ((?:(?:cp|w)-\d+(?:, | and )?)+)|there|on it|on th(?:at|e) machine)\b`)
	knownEdit     = regexp.MustCompile(`^(delete node|declare node|kubernetes =) "(.+)"$`)
)

// follow follows the first remedy among the problems of the command failed, and returns the next command. The operator
// makes the remedy's edits, and takes its first flag or command. It gives up only what is lost.
func (o *Operator) follow(failed []string, problems []Problem) (next []string, _ error) {
	i := firstWithRemedy(problems)
	if i < 0 {
		return nil, errNoRemedy
	}
	p := problems[i]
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
	switch words := splitWords(o.Placeholders.Replace(action)); {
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

// splitWords splits a command as a shell does, if each word is plain or stands whole between single quotes.
func splitWords(command string) (words []string) {
	for _, word := range shellWord.FindAllString(command, -1) {
		words = append(words, strings.Trim(word, "'"))
	}
	return words
}

// firstAction returns the flag or the command that the remedy names first, or "", and the machine to run it on. It leaves
// out commands of other programs, and those of kubectl unless they delete a Node or get past a webhook.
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
		if strings.HasPrefix(action, "slipway kubectl ") && !kubectlRepair.MatchString(action) {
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

// repair makes the repairs that the first remedy asks for, and reports whether any was needed.
func (o *Operator) repair(problems []Problem) (repaired bool) {
	problems = problems[max(firstWithRemedy(problems), 0):]
	p, names := problems[0], o.machinesOf(problems)
	advice := p.Remedy
	if strings.Contains(p.Text, "`") { // some errors have their own commands
		advice += " " + p.Text
	}
	try := func(name string, part Part) {
		if !slices.Contains(o.Dead, name) && o.Cluster.Repair(name, part) {
			repaired, o.Story = true, append(o.Story, cmp.Or(name, "the operator's computer")+" is repaired")
		}
	}
	if asksForDisk.MatchString(advice) && o.At == "" && (len(p.Nodes) == 0 || strings.Contains(advice, "the disk that holds /")) {
		try("", Disk)
	}
	for _, name := range names {
		if asksForAccess.MatchString(p.Remedy) {
			try(name, Access)
		}
		if asksForDisk.MatchString(advice) {
			try(name, Disk)
		}
		if asksForKey.MatchString(advice) {
			try(name, HostKey)
		}
	}
	return repaired
}

// machinesOf returns the machines that the first of problems names. If that names none, the next one counts, and in the
// end all nodes do.
func (o *Operator) machinesOf(problems []Problem) []string {
	names := o.Nodes
	for _, p := range slices.Backward(problems) {
		if named := nodeName.FindAllString(fmt.Sprint(p.Nodes, p.Text, " ", p.Remedy), -1); named != nil {
			names = named
		}
	}
	if strings.Contains(problems[0].Remedy, "port 2380") { // a link has two ends
		return slices.Concat(names, o.Nodes)
	}
	return names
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
