//go:build torture || bench

package test

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/lab/labtest"
)

// thisMachine describes where all of it ran.
func thisMachine() (string, error) {
	release, err := os.ReadFile("/proc/sys/kernel/osrelease")
	if err != nil {
		return "", err
	}
	memory, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return "", err
	}
	var kib int64
	if _, err := fmt.Sscanf(string(memory), "MemTotal: %d kB", &kib); err != nil {
		return "", fmt.Errorf("%s: %w", filepath.Join("/proc", "meminfo"), err)
	}
	return fmt.Sprintf("one machine of %d cores and %d GiB, Linux %s", runtime.NumCPU(), (kib+1<<19)>>20, strings.TrimSpace(string(release))), nil
}

// measuredCommit names the source tree that the test is in.
func measuredCommit(t *testing.T) string {
	t.Helper()
	commit, err := labtest.Commit(sourceTree(t))
	if err != nil {
		t.Fatal(err)
	}
	return commit
}

// writeResult writes a page of docs/results. The variables are those that make the run another than the usual one. Each that is set is part of the
// page's name, as in bench-machines-cp-1-w-1.md: a small run never overwrites the page of the usual one.
func writeResult(t *testing.T, name, text string, variables ...string) {
	t.Helper()
	for _, variable := range variables {
		if value := os.Getenv(variable); value != "" {
			_, what, _ := strings.Cut(strings.ToLower(variable), "_")
			name += "-" + what + "-" + strings.ReplaceAll(value, ",", "-")
		}
	}
	if err := os.WriteFile(filepath.Join(sourceTree(t), "docs", "results", name+".md"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
