// Package recoveryplan says whether etcd has lost its quorum for good, and which command is the way on. A recovery
// refuses with that command, and apply, status and doctor print it. It does no I/O.
package recoveryplan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/backup/restoreplan"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check/life"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/statedir"
)

// View is what was seen of the control planes while etcd had no leader. The zero value is a cluster that has lost nothing.
type View struct {
	Planes         []Plane
	EndpointServes bool // an API server is ready at the endpoint

	Remedies   remedy.Table
	Kubernetes string // as it is declared
	Survivor   string // whose data an unfinished recovery or move continues from; "" if there is none
	Snapshot   string // path of the snapshot that an unfinished change has saved; "" if there is none
	// MovedData is the control plane with the latest data while addresses change and no member runs, or "". A recovery
	// would start its member at the former address.
	MovedData  string
	IsCopy     bool // the cluster has the ID of a restored copy
	LacksKeys  bool // neither the state directory nor a control plane has the cluster's keys
	IsFileAway bool // this computer does not have the backup of the unfinished restore
	State      *statedir.State
}

// Plane is what was seen of one control plane.
type Plane struct {
	Name     string
	Declared bool // the cluster file or the declaration has it
	Votes    bool

	Connected bool         // the command has logged in
	Life      life.Verdict // of one that is not connected

	IsAhead bool   // the command cannot log in to it, and it has later data than this machine
	NewKey  string // how to accept the other host key at its address; "" if there is none
	// The rest is known only of a connected one.
	InCluster   bool
	IsEmpty     bool   // it has never had data, or that was moved aside
	Learns      bool   // its member has data, but no vote
	Unfit       string // why its member cannot start, such as "has no data"; "" if it can
	DataMissing bool   // its data may be on a disk that is not mounted
	OldData     string // path of the data that a reinstalled machine still has, or ""
}

func (p Plane) isDead() bool { return !p.Connected && !p.Life.Runs() }

// isSilent reports whether only the operator can tell that p is dead, and not cut off.
func (p Plane) isSilent() bool { return p.isDead() && p.Life.Liveness != life.Off }

// counts reports whether p has a voter that runs, or may start again.
func (p Plane) counts() bool { return p.Votes && !p.isDead() && p.Unfit == "" }

// describe returns p's name and what is wrong with it.
func (p Plane) describe() string { return p.Name + " " + cmp.Or(p.Unfit, p.Life.Seen) }

func (v View) where(matches func(Plane) bool) []Plane {
	return slices.DeleteFunc(slices.Clone(v.Planes), func(p Plane) bool { return !matches(p) })
}

func (v View) names(matches func(Plane) bool) (names []string) {
	for _, p := range v.where(matches) {
		names = append(names, p.Name)
	}
	return names
}

// HasDead reports whether a control plane shows no sign of life.
func (v View) HasDead() bool { return slices.ContainsFunc(v.Planes, Plane.isDead) }

// IsSpare reports whether the named control plane answers, and is no part of a cluster that has served.
func (v View) IsSpare(name string) bool {
	isSpare := func(p Plane) bool { return p.Name == name && p.Connected && !p.InCluster }
	return v.State != nil && v.State.HasServed() && slices.ContainsFunc(v.Planes, isSpare)
}

// Voters returns the number of etcd's voters.
func (v View) Voters() int { return len(v.where(func(p Plane) bool { return p.Votes })) }

// Left names the voters that run, or may start again.
func (v View) Left() []string { return v.names(Plane.counts) }

// IsLost reports whether too few voters are left for a quorum. It is false if anything shows that etcd has a quorum
// elsewhere: the silent voters are only cut off then.
func (v View) IsLost() bool {
	serves := slices.ContainsFunc(v.Planes, func(p Plane) bool {
		return p.Life.Liveness == life.Serving || (p.Votes && p.isSilent() && v.EndpointServes)
	})
	return v.Voters() > 0 && !serves && !status.NewMajority(v.Voters(), len(v.Left())).HasQuorum()
}

// Describe says which voters are lost, and why.
func (v View) Describe() string {
	var gone []string
	for _, p := range v.where(func(p Plane) bool { return p.Votes && !p.counts() }) {
		gone = append(gone, p.describe())
	}
	text := fmt.Sprintf("etcd has lost its quorum: of %d voters %s", v.Voters(), strings.Join(gone, ", "))
	if len(v.Left()) == 0 {
		return text
	}
	return text + "; with " + sanitize.JoinWithAnd(v.Left()) + " alone nothing can be decided"
}

// Remedy returns the way on for a view that [View.IsLost]: a recovery, or a restore if no member is left to recover from.
func (v View) Remedy() string {
	lacksSurvivor := v.Survivor != "" && !slices.Contains(v.Left(), v.Survivor)
	if len(v.Left()) == 0 || lacksSurvivor {
		return v.RestoreRemedy()
	}
	if v.MovedData != "" {
		return v.giveUp(v.RestoreFrom(v.MovedData), "makes a cluster of what is left")
	}
	if name := v.LatestElsewhere(); name != "" {
		return "go on with `slipway doctor` on " + sanitize.ShellWord(name) + ", which has later data than this machine"
	}
	text := v.giveUp(v.Needs(Command{}).String(), "makes a cluster of what is left")
	if undeclared := v.names(func(p Plane) bool { return p.counts() && p.Connected && !p.Declared }); len(undeclared) > 0 {
		text += ". Before that, " + remedy.Declare(undeclared[0]) + ": it may have the latest data"
	}
	for _, p := range v.where(func(p Plane) bool { return p.Life.Runs() }) {
		text = fmt.Sprintf("%s, and a recovery could not stop its etcd: %s. As for the others, %s", p.describe(), p.Life.Remedy, text)
	}
	return text
}

// LatestElsewhere names a voter with later data than that of the node on which the command runs, or returns "".
func (v View) LatestElsewhere() string {
	hasNone := !slices.ContainsFunc(v.Planes, func(p Plane) bool { return p.Connected && p.counts() })
	later := v.names(func(p Plane) bool { return p.counts() && (p.IsAhead || hasNone) })
	if v.Remedies == remedy.WithFile || len(later) == 0 {
		return ""
	}
	return later[0]
}

// RestoreRemedy returns the way on if no voter has data to continue from.
func (v View) RestoreRemedy() string { return v.giveUp(v.Restore()) }

// Restore returns the whole command of that restore, and what it does.
func (v View) Restore() (command, does string) {
	if learners := v.names(func(p Plane) bool { return p.Learns }); len(learners) > 0 {
		return v.RestoreFrom(learners[0]), "makes the cluster again from the data of " + learners[0]
	}
	source := "a backup"
	if v.Snapshot != "" {
		source = "the snapshot that the unfinished change has saved. If you have a newer backup, name that"
	}
	return v.restore(v.Snapshot, false), "makes the cluster again from " + source + v.versionAdvice()
}

// versionAdvice returns a sentence about data that may be of an earlier minor version than the declared one, or "".
func (v View) versionAdvice() string {
	s := cmp.Or(v.State, new(statedir.State))
	isEarlier := func(version string) bool {
		return version != "" && v.Kubernetes != "" && kubeversion.Older(version, v.Kubernetes) && !kubeversion.SameMinor(version, v.Kubernetes)
	}
	const isBefore = ". It is from before the upgrade, so "
	switch c := s.VersionChange(); {
	case c.Unfinished() && !c.Back:
		return isBefore + v.Remedies.RestoreVersion(c.From)
	case isEarlier(s.Applied.Kubernetes): // the upgrade is only declared
		return isBefore + v.Remedies.RestoreVersion(s.Applied.Kubernetes)
	case v.Snapshot == "" && !c.Unfinished() && isEarlier(c.From):
		return ". If that is from before the upgrade of " + c.Begun.Format(time.DateOnly) + ", " + v.Remedies.RestoreVersion(c.From)
	}
	return ""
}

// RestoreFrom returns the command that makes the cluster again from the etcd data on the named control plane.
func (v View) RestoreFrom(name string) string { return v.restore(name+":"+layout.Etcd, true) }

// restore returns the whole command that restores backup. unproven says that nothing proves who made it.
func (v View) restore(backup string, unproven bool) string {
	return restoreplan.Needs(restoreplan.View{
		Backup:     backup,
		Unproven:   unproven,
		Staying:    v.staying(),
		Dead:       v.names(Plane.isDead),
		InPlace:    slices.ContainsFunc(v.Planes, func(p Plane) bool { return p.InCluster }),
		IsCopy:     v.IsCopy,
		State:      v.State,
		LacksKeys:  v.LacksKeys,
		IsFileAway: v.IsFileAway,
	}).String()
}

// staying names the declared control planes that answer, unless their data is known to be unusable.
func (v View) staying() []string {
	return v.names(func(p Plane) bool { return p.Declared && p.Connected && p.Unfit == "" })
}

// MustStartOver reports whether too few control planes still have the data of an unfinished restore to go on with it.
func (v View) MustStartOver() bool {
	j := cmp.Or(v.State, new(statedir.State)).Unfinished.Restore
	return j != nil && j.HasData && !j.HasMajority(v.staying())
}

// HasUnfitSurvivor reports whether the member from which an unfinished recovery continues cannot start any more.
func (v View) HasUnfitSurvivor() bool {
	r := cmp.Or(v.State, new(statedir.State)).Unfinished.Recovery
	return r != nil && slices.ContainsFunc(v.Planes, func(p Plane) bool { return p.Name == r.Survivor && p.Unfit != "" })
}

// IsEmpty reports whether the named control plane is known to have no data.
func (v View) IsEmpty(name string) bool {
	return slices.ContainsFunc(v.Planes, func(p Plane) bool { return p.Name == name && p.IsEmpty })
}

// Unexamined names the control planes that run, and that the command has not logged in to.
func (v View) Unexamined() []string { return v.names(func(p Plane) bool { return p.Life.Runs() }) }

// giveUp returns a remedy that first offers to bring back what is lost. Otherwise the dead machines leave the cluster
// file, and command has the effect does.
func (v View) giveUp(command, does string) string {
	var first string
	if missing := v.names(func(p Plane) bool { return p.DataMissing }); len(missing) > 0 {
		first = "if " + sanitize.JoinWithAnd(missing) + " can get back the disk that belongs at " + layout.Etcd + ", mount it. Otherwise: "
	}
	for _, p := range v.where(func(p Plane) bool { return p.NewKey != "" }) {
		first += p.Name + " has another host key: " + p.NewKey + ". Otherwise: "
	}
	return first + v.Remedies.GiveUp(command, does, v.names(func(p Plane) bool { return p.Declared && p.isDead() }))
}

// Command is a call of slipway etcd recover.
type Command struct {
	From string   // the control plane whose member survives; "" for the one with the latest data
	Gone []string // control planes whose machines are off for good; it gives up no data of one that answers
	// DataLost names control planes that answer, and whose data is lost for good.
	DataLost []string
}

// String returns the whole command between backquotes. Names may come from a machine, so they are quoted.
func (c Command) String() string {
	words := []string{"slipway", "etcd", "recover"}
	if len(c.Gone) > 0 {
		words = append(words, "--gone", list(c.Gone))
	}
	if len(c.DataLost) > 0 {
		words = append(words, "--accept", "data-loss="+list(c.DataLost))
	}
	if c.From != "" {
		words = append(words, "--survivor", sanitize.ShellWord(c.From))
	}
	return "`" + strings.Join(words, " ") + "`"
}

// Needs returns given together with all that a recovery still needs the operator to confirm.
func (v View) Needs(given Command) Command {
	given.Gone = slices.Concat(given.Gone, v.names(Plane.isSilent))
	given.DataLost = slices.Concat(given.DataLost, v.names(func(p Plane) bool { return p.DataMissing || p.OldData != "" }))
	return given
}

// Lacks says what given does not confirm, and how to go on. Both are "" if it confirms all.
func (v View) Lacks(given Command) (what, how string) {
	var doubts, advice []string
	isUnnamed := func(p Plane) bool { return p.isSilent() && !slices.Contains(given.Gone, p.Name) }
	if unnamed := v.names(isUnnamed); len(unnamed) > 0 {
		var evidence []string
		for _, p := range v.where(isUnnamed) {
			evidence = append(evidence, p.describe())
		}
		doubts = append(doubts, fmt.Sprintf("whether %s are dead or only cut off cannot be told from here: %s",
			sanitize.JoinWithAnd(unnamed), strings.Join(evidence, "; ")))
		advice = append(advice, "if silent machines run elsewhere, they are the cluster: make sure that they are off for good")
	}
	isKept := func(p Plane) bool { return !slices.Contains(given.DataLost, p.Name) }
	if missing := v.names(func(p Plane) bool { return p.DataMissing && isKept(p) }); len(missing) > 0 {
		doubts = append(doubts, "the etcd data of "+sanitize.JoinWithAnd(missing)+" is missing: is the disk mounted?")
		advice = append(advice, "if the disk that belongs at "+layout.Etcd+" exists, mount it: etcd then starts by itself within minutes")
	}
	for _, p := range v.where(func(p Plane) bool { return p.OldData != "" && isKept(p) }) {
		doubts = append(doubts, p.Name+" was installed again, and "+p.OldData+" still has data, which may have the latest writes")
		advice = append(advice, "a recovery cannot use the data on "+p.Name+", and leaves it there")
	}
	if len(doubts) == 0 {
		return "", ""
	}
	return strings.Join(doubts, "; "), strings.Join(advice, "; ") + ". To go on without them, run " + v.Needs(given).String()
}

// list returns names as the value of a flag.
func list(names []string) string {
	return sanitize.ShellWord(strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ","))
}
