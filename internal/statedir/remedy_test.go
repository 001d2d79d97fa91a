package statedir

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/slipway/slipway/internal/base/remedy"
)

func TestRemedyWorksInAnyFolder(t *testing.T) {
	path := filepath.Join(t.TempDir(), "my site's $(false)")
	if err := os.Mkdir(path, 0o750); err != nil {
		t.Fatal(err)
	}
	_, err := Open(path)
	_, actions := remedy.Call(nil).Parse(fmt.Sprint(err))
	if len(actions.Commands) != 1 {
		t.Fatalf("got %v, want an error with one command", err)
	}
	if said, err := exec.Command("sh", "-c", actions.Commands[0]).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", actions.Commands[0], err, said)
	}
	open(t, path)
}
