// Package restoreplan says which flags a restore needs for what was seen of a cluster. The restore refuses with that
// command, and every remedy that offers a restore prints it. It does no I/O.
package restoreplan

import (
	"cmp"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/statedir"
)

// View is what was seen of a cluster and of its backup.
type View struct {
	Backup     string // a path, NODE:/PATH or URL; "" for that of the unfinished restore, or for the operator's choice
	SHA256     string // of the backup's snapshot; "" if it was not read
	Unproven   bool   // nothing proves who made the backup
	RetiredKey bool   // a retired key has signed it
	LacksKeys  bool   // only the operator can open it, and say which CA must have signed it

	IsFileAway bool // this computer does not have the backup of the unfinished restore

	Staying []string // declared control planes that answer
	Dead    []string // control planes that are silent, declared or not; the operator must delete them from the file
	InPlace bool     // one of Staying belongs to the cluster
	IsCopy  bool     // the cluster has the ID of a restored copy

	State *statedir.State // nil if it is not known
}

// Command is a call of slipway backup restore.
type Command struct {
	Backup string   // "" for the placeholder BACKUP
	Flags  []string // other words, which are not quoted yet
	Gone   []string
	Accept []string // risks
}

// The risks that [Needs] may name.
const (
	ReplaceOriginal = "replace-original"
	RetiredKey      = "retired-key"
	StartOver       = "start-over"
	UnprovenBackup  = "unproven-backup"
)

// Needs returns the command that restores the cluster of v without a refusal, and makes no copy of it.
func Needs(v View) Command {
	unfinished := cmp.Or(v.State, new(statedir.State)).Unfinished
	c := Command{Backup: v.Backup, Gone: v.Dead}
	if j := unfinished.Restore; j != nil {
		if !v.IsFileAway {
			c.Backup = cmp.Or(v.Backup, j.File)
		}
		isSameData := c.Backup == j.File
		if v.SHA256 != "" {
			isSameData = v.SHA256 == j.SHA256
		}
		c.AcceptIf(!isSameData || (j.HasData && !j.HasMajority(v.Staying)), StartOver)
	}
	if v.LacksKeys {
		c.Flags = []string{"--identity", "FILE", "--ca-hash", "HASH"}
	}
	staysCopy := (v.IsCopy && v.InPlace) || unfinished.Copy.ID != "" // only an apply ends that
	c.AcceptIf(!staysCopy && (!v.InPlace || len(v.Dead) > 0), ReplaceOriginal)
	c.AcceptIf(v.Unproven, UnprovenBackup)
	c.AcceptIf(v.RetiredKey, RetiredKey)
	return c
}

// AcceptIf adds risk to c.Accept if needed is true.
func (c *Command) AcceptIf(needed bool, risk string) {
	if needed {
		c.Accept = append(c.Accept, risk)
	}
}

// String returns the whole command between backquotes. Its values may come from a machine or an archive, so they are quoted.
func (c Command) String() string {
	words := slices.Concat([]string{cmp.Or(c.Backup, "BACKUP")}, c.Flags)
	if len(c.Gone) > 0 {
		words = append(words, "--gone", strings.Join(sortedSet(c.Gone), ","))
	}
	for _, risk := range sortedSet(c.Accept) {
		words = append(words, "--accept", risk)
	}
	for i, word := range words {
		words[i] = sanitize.ShellWord(word)
	}
	return "`slipway backup restore " + strings.Join(words, " ") + "`"
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
