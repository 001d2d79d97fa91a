package hclfile

import (
	"fmt"
	"strings"

	"github.com/agext/levenshtein"
)

// Suggest returns ` Did you mean "x"?`, with a leading space, where x is the [Closest] known name. It returns "" if no
// name is close.
func Suggest(given string, known []string) string {
	if best := Closest(given, known); best != "" {
		return fmt.Sprintf(" Did you mean %q?", best)
	}
	return ""
}

// Closest returns the name in known that given most likely misspells, or "" if none is within two edits.
func Closest(given string, known []string) string {
	best, least := "", 3 // HCL's own threshold: two edits away at most
	for _, k := range known {
		if strings.EqualFold(k, given) || strings.ReplaceAll(given, "-", "_") == strings.ReplaceAll(k, "-", "_") {
			return k
		}
		if d := levenshtein.Distance(given, k, nil); d < least && d < len(k) {
			best, least = k, d
		}
	}
	return best
}

// AnyOf quotes names and joins them for a message: `"a"`, `"a" or "b"`, `"a", "b" or "c"`.
func AnyOf(names []string) string {
	quoted := make([]string, len(names))
	for i, n := range names {
		quoted[i] = fmt.Sprintf("%q", n)
	}
	if len(quoted) < 2 {
		return strings.Join(quoted, "")
	}
	last := len(quoted) - 1
	return strings.Join(quoted[:last], ", ") + " or " + quoted[last]
}
