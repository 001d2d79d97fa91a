package random

import (
	"regexp"
	"slices"
	"strings"
)

// Remedy is what an error of slipway tells the operator to do before the next try.
type Remedy struct {
	Flags      []string // add these
	First      []string // run this command first
	Kubernetes string   // write this version into the file
}

// FindRemedy reads the remedy from the output of a command that failed. It reports false if there is none, or if it gives
// up the etcd data of a machine that is not in lost.
func FindRemedy(output string, lost []string) (Remedy, bool) {
	_, text, _ := strings.Cut(strings.Join(strings.Fields(output), " "), "Error: ")
	var match []string
	says := func(pattern string) bool {
		match = regexp.MustCompile(pattern).FindStringSubmatch(text)
		return match != nil
	}
	areLost := func(names string) bool {
		return !slices.ContainsFunc(strings.Split(names, ","), func(name string) bool { return !slices.Contains(lost, name) })
	}
	const loss = `(--gone|--accept) ((?:data-loss=)?([\w,-]+))` // the flag, its value, and the names in it
	switch {
	case says(`add (--accept) (revert=\d+)`):
		return Remedy{Flags: match[1:]}, true
	case says(`slipway etcd recover ` + loss + `(?: -f \S+)? makes`):
		return Remedy{First: []string{"etcd", "recover", "--yes", match[1], match[2]}}, areLost(match[3])
	case says(loss + ` replaces`), says(`say so with ` + loss):
		return Remedy{Flags: match[1:3]}, areLost(match[3])
	case says(`slipway etcd recover(?: -f \S+)? makes`):
		return Remedy{First: []string{"etcd", "recover", "--yes"}}, len(lost) > 0
	case says(`--abandon(?: -f \S+)? calls the recovery off`):
		return Remedy{Flags: []string{"--abandon"}}, true
	case says(`slipway rollback(?: -f \S+)? finishes it`):
		return Remedy{First: []string{"rollback", "--yes"}}, true
	case says(`First run slipway node in (\S+)`):
		return Remedy{First: []string{"node", "in", match[1], "--accept=unhealthy-node"}}, true
	case says(`Write kubernetes = "([^"]+)"`):
		return Remedy{Kubernetes: match[1]}, true
	}
	return Remedy{}, false
}
