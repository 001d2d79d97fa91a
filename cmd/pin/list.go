package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

const (
	listFile = "internal/config/kubeversion/minors.txt"
	// maintainedMinors is the number of minor versions that upstream fixes: https://kubernetes.io/releases/
	maintainedMinors = 3
)

// withVersion returns the list with version as the newest patch of its minor version. The next minor version
// becomes the default, and moves the oldest maintained one to its end of life.
func withVersion(list kubeversion.List, version string) (kubeversion.List, error) {
	list = slices.Clone(list)
	i := slices.IndexFunc(list, func(m kubeversion.Minor) bool { return kubeversion.SameMinor(m.Newest, version) })
	switch {
	case !kubeversion.Valid(version):
		return nil, fmt.Errorf("%q is not a version: expected one such as %s", version, list.Default())
	case i >= 0 && list[i].EndOfLife:
		return nil, fmt.Errorf("Kubernetes %s has reached its end of life, and its modfile stays as it is", list[i].Name()) //nolint:staticcheck // a proper name
	case i >= 0:
		list[i].Newest = version
		return list, nil
	case kubeversion.MinorsBetween(list.Default(), version) != 1:
		return nil, fmt.Errorf("expected a release of %s, or of the minor version after them, and not %s", list.Maintained(), version)
	}
	list = append(list, kubeversion.Minor{Newest: version})
	for i := range len(list) - maintainedMinors {
		list[i].EndOfLife = true
	}
	return list, nil
}

// formatList returns the text of the list's file, with the comments of its old text.
func formatList(old string, list kubeversion.List) string {
	var text strings.Builder
	for line := range strings.Lines(old) {
		if strings.HasPrefix(line, "#") {
			text.WriteString(line)
		}
	}
	for _, m := range list {
		text.WriteString(m.Newest)
		if m.EndOfLife {
			text.WriteString(" end-of-life")
		}
		text.WriteString("\n")
	}
	return text.String()
}

var versionInText = regexp.MustCompile(`\d+(\.\d+)+`)

// replaceVersions updates the versions in an example. The default stays the default, the one before it stays the one before it, and so on.
func replaceVersions(text string, old, now kubeversion.List) string {
	before, after := old.Maintained().Newest(), now.Maintained().Newest()
	return versionInText.ReplaceAllStringFunc(text, func(version string) string {
		if i := slices.Index(before, version); i >= 0 {
			return after[max(0, len(after)-len(before)+i)]
		}
		return version
	})
}

// updateExamples applies replaceVersions to the files that users copy from. A line that links to a result is a measurement, and stays.
func updateExamples(old, now kubeversion.List) error {
	for _, pattern := range []string{"README.md", "Vagrantfile", "examples/*.hcl", "docs/*.md", "docs/manual/*.md"} {
		files, err := filepath.Glob(pattern)
		if err != nil {
			return err
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				return err
			}
			var updated strings.Builder
			for line := range strings.Lines(string(text)) {
				if !strings.Contains(line, "results/") {
					line = replaceVersions(line, old, now)
				}
				updated.WriteString(line)
			}
			if err := os.WriteFile(file, []byte(updated.String()), 0o644); err != nil {
				return err
			}
		}
	}
	return nil
}
