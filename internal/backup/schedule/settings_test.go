package schedule

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSettingsOfOtherVersionsAreRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "backup.json")
	for _, version := range []int{SettingsVersion - 1, SettingsVersion + 1} {
		if err := os.WriteFile(path, fmt.Appendf(nil, `{"version": %d, "other": true}`, version), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadSettings(path); err == nil || !strings.Contains(err.Error(), "apply the cluster's file again") {
			t.Errorf("version %d: %v", version, err)
		}
	}
}
