package resource_test

import (
	"path/filepath"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// systemd goes by a cached list of directories, so it does not ask for a reload when a unit gets its first drop-in.
func TestFirstDropInOfARunningUnitIsLoaded(t *testing.T) {
	const dropIn = layout.Units + "/a.service.d/50-slipway.conf"
	m := nodetest.New(t)
	t.Setenv("LOADED", filepath.Join(m.Root, "loaded"))
	nodetest.Write(t, m, "/loaded", "")
	nodetest.FakeProgram(t, "systemctl", `
case $1 in
show) printf 'LoadState=loaded\nActiveState=active\nUnitFileState=enabled\nNeedDaemonReload=no\nDropInPaths=%s\n' "$(cat "$LOADED")" ;;
daemon-reload) echo `+dropIn+` >>"$LOADED" ;;
esac`)
	s := nodetest.State(nodetest.File(dropIn, "[Service]\n"), node.Resource{Unit: &node.Unit{Name: "a.service"}})
	convergetest.Converge(t, m, s)
	convergetest.Converge(t, m, s)
	if got := nodetest.Read(t, m, "/loaded"); got != dropIn+"\n" {
		t.Errorf("systemd has loaded %q, want %s once", got, dropIn)
	}
}
