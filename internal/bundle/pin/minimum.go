package pin

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"
)

// Minimums maps a module path to the lowest versions that a program may be compiled with, in ascending order. A module
// has one minimum for each maintained minor version.
type Minimums map[string][]string

// ReadMinimums reads minimums.txt in the directory of the distribution.
func ReadMinimums(distro string) (Minimums, error) {
	file := filepath.Join(distro, "minimums.txt")
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	minimums := Minimums{}
	for i, line := range strings.Split(string(text), "\n") {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if len(words) == 1 {
			return nil, fmt.Errorf("%s:%d: expected a module and its version", file, i+1)
		}
		for j := 1; j < len(words); j++ {
			if err := module.Check(words[0], words[j]); err != nil {
				return nil, fmt.Errorf("%s:%d: %w", file, i+1, err)
			}
			minimums[words[0]] = append(minimums[words[0]], words[j])
			semver.Sort(minimums[words[0]])
		}
	}
	return minimums, nil
}

// Raise returns the modules of current that are too old, each with the version that it needs.
// A module stays in its minor version if there is a minimum for that.
func (m Minimums) Raise(current Versions) Versions {
	raised := Versions{}
	for path, version := range current {
		for _, minimum := range m[path] {
			if semver.Compare(semver.MajorMinor(minimum), semver.MajorMinor(version)) < 0 {
				continue
			}
			if semver.Compare(minimum, version) > 0 {
				raised[path] = minimum
			}
			break
		}
	}
	return raised
}
