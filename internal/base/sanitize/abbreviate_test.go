package sanitize

import (
	"strings"
	"testing"
)

func TestAbbreviate(t *testing.T) {
	for list, want := range map[string]string{"": "", "a b": "a b", "a b c": "a b c", "a b c d": "a b and 2 more"} {
		items := strings.Fields(list)
		if got := strings.Join(Abbreviate(items, 2), " "); got != want {
			t.Errorf("Abbreviate(%q, 2) = %q, want %q", list, got, want)
		}
		if strings.Join(items, " ") != list {
			t.Errorf("Abbreviate changed %q to %q", list, items)
		}
	}
}
