package pin

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func minimumsOf(t *testing.T, text string) (Minimums, error) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "minimums.txt"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return ReadMinimums(dir)
}

func TestRaise(t *testing.T) {
	minimums, err := minimumsOf(t, "# comment\nexample.org/a v1.7.5 v1.6.18 # two lines of releases\nexample.org/unused v1.0.0\n")
	if err != nil {
		t.Fatal(err)
	}
	for current, want := range map[string]Versions{
		"v1.5.0": {"example.org/a": "v1.6.18"}, "v1.6.9": {"example.org/a": "v1.6.18"}, "v1.6.18": {}, "v1.6.20": {},
		"v1.7.0": {"example.org/a": "v1.7.5"}, "v1.10.0": {},
	} {
		if got := minimums.Raise(Versions{"example.org/a": current, "example.org/b": "v0.1.0"}); !maps.Equal(got, want) {
			t.Errorf("%s: %v, want %v", current, got, want)
		}
	}
}

func TestBadMinimums(t *testing.T) {
	for _, line := range []string{"example.org/a", "example.org/a 1.2.3", "example.org/a v2.0.0"} {
		if _, err := minimumsOf(t, "\n"+line); err == nil || !strings.Contains(err.Error(), "minimums.txt:2") {
			t.Errorf("%q: %v", line, err)
		}
	}
}
