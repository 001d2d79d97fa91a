package power

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/distro/kube/bmc"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// silent is a [fleet.Connector] to machines that do not answer.
type silent struct{ fleet.Connector }

func (silent) Host(context.Context, config.Node) (host.Host, error) {
	return nil, errors.New("no answer")
}

func TestCopySwitchesNoMachineOff(t *testing.T) {
	f := fleettest.New(t)
	f.Connector = silent{}
	n := f.Cluster.Workers()[0]
	n.BMC = &config.BMC{Address: "127.0.0.1:1", User: "operator", PasswordFile: filepath.Join(t.TempDir(), "password")}
	if err := errors.Join(os.WriteFile(n.BMC.PasswordFile, []byte("hunter2\n"), 0o600), f.Dir.Save(f.Certs)); err != nil {
		t.Fatal(err)
	}
	if err := guardOwner(t.Context(), f, n); err != nil {
		t.Errorf("the original may not switch a silent machine off: %v", err)
	}
	if err := errors.Join(f.Certs.SetClusterID(node.NewCopyID(f.Certs.ClusterID())), f.Dir.Save(f.Certs)); err != nil {
		t.Fatal(err)
	}
	fleettest.WantErrorContains(t, Switch(t.Context(), f, n, bmc.Off, event.Discard), "restored copy")
}
