// Package kubeversion lists the minor versions of Kubernetes that Slipway knows, and compares versions.
// Slipway accepts every patch release of a known minor version. Versions are written without a "v": 1.30.2.
package kubeversion

import (
	_ "embed"
	"slices"
	"strings"
)

//go:embed minors.txt
var minors string

// Minor is a minor version of Kubernetes.
type Minor struct {
	// Newest is the newest patch release that was known when this program was made. Later ones are accepted, too.
	Newest string
	// EndOfLife is true if upstream no longer fixes this version. Slipway runs and upgrades its clusters, but creates none.
	EndOfLife bool
}

// Name returns the minor version without a patch number, such as "1.30".
func (m Minor) Name() string { return MinorOf(m.Newest) }

// List is a list of minor versions, oldest first. It is never empty.
type List []Minor

// Known returns the minor versions that this program knows.
func Known() List { return ParseList(minors) }

// Default returns the Kubernetes version that a new cluster gets: the newest known patch release of the newest minor
// version.
func Default() string { return Known().Default() }

// ParseList reads a list in the format of minors.txt.
func ParseList(text string) List {
	var list List
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) > 0 && !strings.HasPrefix(words[0], "#") {
			list = append(list, Minor{Newest: words[0], EndOfLife: slices.Contains(words, "end-of-life")})
		}
	}
	return list
}

// Default returns the newest known patch release of the last minor version.
func (l List) Default() string { return l[len(l)-1].Newest }

// Maintained returns the minor versions that have not reached their end of life.
func (l List) Maintained() List {
	return slices.DeleteFunc(slices.Clone(l), func(m Minor) bool { return m.EndOfLife })
}

// Newest returns the newest known patch release of each minor version.
func (l List) Newest() []string {
	versions := make([]string, len(l))
	for i, m := range l {
		versions[i] = m.Newest
	}
	return versions
}

// Names returns each minor version without a patch number, such as "1.30".
func (l List) Names() []string {
	names := make([]string, len(l))
	for i, m := range l {
		names[i] = m.Name()
	}
	return names
}

// Find returns the minor version of which version is a patch release.
func (l List) Find(version string) (Minor, bool) {
	i := slices.IndexFunc(l, func(m Minor) bool { return SameMinor(m.Newest, version) })
	if i < 0 {
		return Minor{}, false
	}
	return l[i], true
}

// Next returns the minor version that directly follows that of version.
func (l List) Next(version string) (Minor, bool) {
	i := slices.IndexFunc(l, func(m Minor) bool { return MinorsBetween(version, m.Newest) == 1 })
	if i < 0 {
		return Minor{}, false
	}
	return l[i], true
}
