package facts

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/slipway/slipway/internal/node/machine"
)

func TestMissingControllers(t *testing.T) {
	for version, file := range map[int]struct{ path, text string }{
		1: {"/proc/cgroups", "#subsys_name\thierarchy\tnum_cgroups\tenabled\ncpuset\t2\t1\t1\ncpu\t3\t9\t1\nmemory\t0\t1\t0\npids\t4\t9\t1\n"},
		2: {"/sys/fs/cgroup/cgroup.controllers", "cpuset cpu io pids\n"},
	} {
		m := machine.Machine{Root: t.TempDir()}
		if err := os.MkdirAll(filepath.Dir(m.Path(file.path)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(m.Path(file.path), []byte(file.text), 0o644); err != nil {
			t.Fatal(err)
		}
		if got := missingControllers(m, version); !slices.Equal(got, []string{"memory"}) {
			t.Errorf("version %d: %q", version, got)
		}
	}
}
