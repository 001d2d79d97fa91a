package internal_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestGoStaysOutOfTheBuildFolder: build holds the file systems of lab machines, with their /proc. They change while a lab runs,
// so a go command that searches them for packages fails by chance.
func TestGoStaysOutOfTheBuildFolder(t *testing.T) {
	if err := os.MkdirAll("../build", 0o755); err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp("../build", "package")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if err := os.WriteFile(filepath.Join(dir, "stray.go"), []byte("package stray\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("go", "list", "-C", "..", "-find", "-buildvcs=false", "./...").CombinedOutput()
	if err != nil || strings.Contains(string(out), filepath.Base(dir)) {
		t.Errorf("go list ./... searches build; go.mod should ignore it: %v\n%s", err, out)
	}
}
