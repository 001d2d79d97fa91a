package internal_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A package or a file that outgrows these limits probably holds more than one concept. Tests and fixtures do not count.
const (
	packageLines = 3500
	fileLines    = 300
)

// largePackages are the exceptions, with their reasons.
var largePackages = map[string]string{
	"bootstrap/fleet":      "a file for each kind of request to a machine",
	"cmd/slipway":          "a file for each command",
	"components":           "a file for each component",
	"internal/config":      "a file for each block of the cluster file",
	"internal/client/kube": "a file for each kind of request",
}

func TestSizes(t *testing.T) {
	for name := range found(t) {
		if strings.HasSuffix(name, "test") {
			continue
		}
		files, err := filepath.Glob(filepath.Join("..", name, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		total := 0
		for _, path := range slices.DeleteFunc(files, func(path string) bool { return strings.HasSuffix(path, "_test.go") }) {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			lines := bytes.Count(text, []byte("\n"))
			if total += lines; lines > fileLines {
				t.Errorf("%s has %d lines, and %d is the limit: split it by concept", path, lines, fileLines)
			}
		}
		if isLarge := total > packageLines; isLarge != (largePackages[name] != "") {
			t.Errorf("%s has %d lines, and the limit is %d: split it by concept, or update largePackages", name, total, packageLines)
		}
	}
}
