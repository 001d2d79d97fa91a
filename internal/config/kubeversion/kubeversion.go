// Package kubeversion lists the minor versions of Kubernetes that Slipway knows, and compares versions.
// Slipway accepts every patch release of a known minor version, and the candidates for its first one. Versions are written without a "v": 1.30.2.
package kubeversion

import (
	"cmp"
	_ "embed"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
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
	// Preview is true for the version after the default. It runs if it is asked for, and ends the support of no other.
	Preview bool
}

// Name returns the minor version without a patch number, such as "1.30".
func (m Minor) Name() string { return MinorOf(m.Newest) }

// List is a list of minor versions, oldest first. It is never empty.
type List []Minor

// Known returns the minor versions that this program knows.
func Known() List { return ParseList(minors) }

// Default returns the Kubernetes version that a new cluster gets: the newest known patch release of the newest minor
// version that is no preview.
func Default() string { return Known().Default() }

// ParseList reads a list in the format of minors.txt.
func ParseList(text string) List {
	var list List
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) > 0 && !strings.HasPrefix(words[0], "#") {
			list = append(list, Minor{Newest: words[0], EndOfLife: slices.Contains(words, "end-of-life"), Preview: slices.Contains(words, "preview")})
		}
	}
	return list
}

// Default returns the newest known patch release of the last minor version that is no preview.
func (l List) Default() string { return l.Released()[len(l.Released())-1].Newest }

// Released returns the minor versions that are no preview.
func (l List) Released() List {
	return slices.DeleteFunc(slices.Clone(l), func(m Minor) bool { return m.Preview })
}

// Maintained returns the minor versions that are no preview, and have not reached their end of life.
func (l List) Maintained() List {
	return slices.DeleteFunc(l.Released(), func(m Minor) bool { return m.EndOfLife })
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

// String returns the minor versions as words for a message: "1.30, 1.31 or 1.32".
func (l List) String() string {
	names := l.Names()
	if len(names) == 1 {
		return names[0]
	}
	return strings.Join(names[:len(names)-1], ", ") + " or " + names[len(names)-1]
}

// Accepts reports whether version is valid, and a patch release of a minor version in the list.
func (l List) Accepts(version string) bool {
	_, known := l.Find(version)
	return known && Valid(version)
}

// Check returns an error with a hint unless the list accepts version.
func (l List) Check(version string) error {
	if l.Accepts(version) {
		return nil
	}
	return fmt.Errorf("expected a patch release of Kubernetes %s, and not %q. %s", l, version, l.Hint(version))
}

// Hint returns sentences that say what to do about a version that the list does not accept.
func (l List) Hint(text string) string {
	version := strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(text), "v"), ".x")
	if m, known := l.Find(version + ".0"); known && version == m.Name() {
		return fmt.Sprintf("Write %q.", m.Newest)
	}
	if Plain(version) == "" {
		version += ".0"
	}
	switch {
	case text == "latest" || text == "stable":
		return fmt.Sprintf("Name one version, so that the result is always the same. The default of this Slipway is %q.", l.Default())
	case Plain(version) == "":
		return fmt.Sprintf("Write a version such as %q.", l.Default())
	case Older(version, l[0].Name()+".0"):
		return fmt.Sprintf("Kubernetes %s is too old for this Slipway.", MinorOf(version))
	case Older(l[len(l)-1].Newest, version) && !SameMinor(l[len(l)-1].Newest, version):
		return fmt.Sprintf("Kubernetes %s needs a newer Slipway.", MinorOf(version))
	default:
		return fmt.Sprintf("Write %q.", Plain(version))
	}
}

// Etcd returns the minor version of etcd that a version of Kubernetes gets. It is the one that kubeadm installs.
func Etcd(kubernetes string) string {
	if Older(Plain(kubernetes), "1.37.0") {
		return "3.6"
	}
	return "3.7"
}

// reported is a version as programs report it: with or without a "v" and a suffix.
var reported = regexp.MustCompile(`^v?(\d{1,4})\.(\d{1,4})\.(\d{1,4})(?:[-+][\w.+-]*)?$`)

// numbers returns major, minor and patch, or nil if text is not a version.
func numbers(text string) []int {
	var out []int
	if match := reported.FindStringSubmatch(text); match != nil {
		for _, digits := range match[1:] {
			n, _ := strconv.Atoi(digits) // at most four digits
			out = append(out, n)
		}
	}
	return out
}

// Plain returns version as Slipway writes it: three numbers, with no "v" and no suffix. It returns "" if version is not
// a version.
func Plain(version string) string {
	n := numbers(version)
	if n == nil {
		return ""
	}
	return fmt.Sprintf("%d.%d.%d", n[0], n[1], n[2])
}

// buildSuffix marks the programs of Kubernetes that Slipway has compiled. It is build metadata, which does not change
// the order of versions: https://semver.org/#spec-item-10
const buildSuffix = "+slipway"

// GitVersion returns what Slipway's build of a version reports: v1.30.2+slipway for 1.30.2.
func GitVersion(version string) string { return "v" + version + buildSuffix }

// FromGitVersion returns 1.30.2 for both v1.30.2+slipway and v1.30.2. Any other suffix stays.
func FromGitVersion(text string) string {
	return strings.TrimSuffix(strings.TrimPrefix(text, "v"), buildSuffix)
}

// Valid reports whether text is exactly three numbers, such as "1.30.2", or a candidate, such as "1.30.0-rc.1". It has no "v" and
// no other suffix. A valid version is safe in a file name.
func Valid(text string) bool {
	rank := candidateRank(text)
	return text != "" && text == Plain(text) || IsCandidate(text) && text == MinorOf(text)+".0-rc."+strconv.Itoa(rank)
}

var candidate = regexp.MustCompile(`^v?\d+\.\d+\.0-rc\.(\d{1,4})(?:\+|$)`)

// IsCandidate reports whether version is a release candidate of a minor version.
func IsCandidate(version string) bool { return candidate.MatchString(version) }

// candidateRank returns the number of a release candidate. The release itself ranks above all of them.
func candidateRank(version string) int {
	match := candidate.FindStringSubmatch(version)
	if match == nil {
		return math.MaxInt
	}
	n, _ := strconv.Atoi(match[1]) // at most four digits
	return n
}

// MinorOf returns version without its patch: 1.30 for 1.30.2. It returns "" if version is not a version.
func MinorOf(version string) string {
	n := numbers(version)
	if n == nil {
		return ""
	}
	return fmt.Sprintf("%d.%d", n[0], n[1])
}

// SameMinor reports whether a and b are versions that differ at most in their patch.
func SameMinor(a, b string) bool { return MinorsBetween(a, b) == 0 }

// Compare orders versions by their numbers, as cmp.Compare does. Candidates precede their release. It ignores a "v" and
// any other suffix. Other text comes before all versions.
func Compare(a, b string) int {
	return cmp.Or(slices.Compare(numbers(a), numbers(b)), cmp.Compare(candidateRank(a), candidateRank(b)))
}

// Older reports whether a and b are versions, and a is the older one.
func Older(a, b string) bool { return numbers(a) != nil && Compare(a, b) < 0 }

// MinorsBetween returns by how many minor versions to is ahead of from. The result is negative if it is behind.
// It is math.MaxInt if one of them is not a version, or if their major versions differ.
func MinorsBetween(from, to string) int {
	a, b := numbers(from), numbers(to)
	if a == nil || b == nil || a[0] != b[0] {
		return math.MaxInt
	}
	return b[1] - a[1]
}
