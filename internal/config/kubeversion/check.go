package kubeversion

import (
	"fmt"
	"strings"
)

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
		return fmt.Sprintf("Name one version, so that the result is always the same. The newest that this Slipway knows is %q.", l.Default())
	case Plain(version) == "":
		return fmt.Sprintf("Write a version such as %q.", l.Default())
	case Older(version, l[0].Name()+".0"):
		return fmt.Sprintf("Kubernetes %s is too old for this Slipway.", MinorOf(version))
	case Older(l.Default(), version) && !SameMinor(l.Default(), version):
		return fmt.Sprintf("Kubernetes %s needs a newer Slipway.", MinorOf(version))
	default:
		return fmt.Sprintf("Write %q.", Plain(version))
	}
}
