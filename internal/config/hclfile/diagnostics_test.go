package hclfile

import (
	"testing"
)

func TestSuggest(t *testing.T) {
	known := []string{"snapshot-count"}
	for given, want := range map[string]string{"snapshot-cont": ` Did you mean "snapshot-count"?`, "x": ""} {
		if got := Suggest(given, known); got != want {
			t.Errorf("%s: %q", given, got)
		}
	}
}
