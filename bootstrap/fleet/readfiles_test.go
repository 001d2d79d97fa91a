package fleet_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/internal/client/host"
)

// TestFetch reads what is there, and takes what is not for nothing rather than for a failure.
func TestFetch(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{"ca.crt": "one\n", "it's; $(odd)": "two", "empty": ""} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var paths []string
	for _, name := range []string{"ca.crt", "it's; $(odd)", "empty", "gone"} {
		paths = append(paths, filepath.Join(dir, name))
	}
	got, err := fleet.ReadFiles(t.Context(), &fleet.Machine{Host: fleettest.Unprivileged{Local: host.NewLocal()}}, paths)
	if err != nil || len(got) != 2 || string(got[paths[0]]) != "one\n" || string(got[paths[1]]) != "two" {
		t.Errorf("%q, %v", got, err)
	}
}
