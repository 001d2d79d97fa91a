package declaration

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
)

// A machine that slipway init or join made keeps the cluster's file and state directory here.
const (
	Dir      = layout.Home + "/cluster"
	File     = Dir + "/cluster.hcl"
	StateDir = Dir + "/state"
)

// Save writes the cluster file of c to path, and returns c as this machine reads it from there. It adds
// c.TrustedBundles to those that the machine remembers.
func Save(path string, c *config.Cluster, bundle string) (*config.Cluster, error) {
	if err := durable.WriteFile(path, config.Write(c), 0o600); err != nil {
		return nil, err
	}
	saved := *c
	var err error
	if saved.TrustedBundles, err = addTrusted(filepath.Dir(path), c.TrustedBundles); err != nil {
		return nil, err
	}
	return config.Complete(path, &saved, config.LoadOptions{Growing: true, StateDir: filepath.Join(filepath.Dir(path), filepath.Base(StateDir)), Bundle: bundle})
}

// SaveHere saves f.Cluster as this machine's own cluster, for commands that run on it later.
func SaveHere(f *fleet.Fleet) error {
	if err := durable.MkdirAll(Dir, 0o700); err != nil {
		return err
	}
	c := *f.Cluster
	c.TrustedBundles = f.TrustedBundles
	_, err := Save(File, &c, c.Bundle)
	return err
}

// Own reads the cluster that this machine keeps, and finds the name of its node by the machine's addresses. The error is fs.ErrNotExist if
// slipway init or join did not make this machine.
func Own() (c *config.Cluster, here string, err error) {
	if c, err = OwnCluster(); err != nil {
		return nil, "", err
	}
	addresses := ownPrefixes()
	for _, n := range c.Nodes {
		if slices.ContainsFunc(addresses, func(p netip.Prefix) bool { return p.Addr() == n.Address }) {
			return c, n.Name, nil
		}
	}
	return nil, "", fmt.Errorf("%s names no node with an address of this machine: slipway init makes the cluster anew where nothing came of it, and slipway reset takes it off", File)
}

// OwnCluster reads the cluster that this machine keeps, even if the machine no longer has its address there.
func OwnCluster() (*config.Cluster, error) {
	text, err := os.ReadFile(File)
	if err != nil {
		return nil, err
	}
	c, err := config.ReadStored(File, text, config.LoadOptions{Growing: true, StateDir: StateDir})
	if err != nil {
		return nil, err
	}
	c.TrustedBundles, err = TrustedBundles()
	return c, err
}

// OwnNode is Own for slipway upgrade: it refuses machines that are not in a cluster made by hand, and says how those are upgraded.
func OwnNode() (c *config.Cluster, here config.Node, err error) { return ownNode(layout.Home) }

func ownNode(home string) (c *config.Cluster, here config.Node, err error) {
	c, name, err := Own()
	switch {
	case errors.Is(err, fs.ErrNotExist) && fleet.Exists(filepath.Join(home, "inventory.json")):
		return nil, here, exit.New(exit.Input, "slipway apply made this machine, from a cluster's file elsewhere",
			`where that file is: write kubernetes = "…" into it, and slipway apply -f FILE`)
	case errors.Is(err, fs.ErrNotExist):
		return nil, here, exit.New(exit.Input, "this machine is in no cluster that was made by hand",
			"run this on a machine that slipway init or join made; with a cluster's file, slipway apply -f FILE upgrades")
	case err != nil:
		return nil, here, err
	}
	i := slices.IndexFunc(c.Nodes, func(n config.Node) bool { return n.Name == name })
	return c, c.Nodes[i], nil
}

// GuardRollbackHere refuses slipway rollback on a machine of a cluster made by hand: its upgrades cannot be taken back.
func GuardRollbackHere() error {
	_, here, err := OwnNode()
	if err != nil {
		return nil //nolint:nilerr // on other machines, a cluster file says which cluster is meant
	}
	what := "a change of version that is made by hand is not taken back"
	remedy := "it goes forward: slipway upgrade plan, on a control plane, shows what is left; a machine that does not come through is put back by itself"
	var j journal.VersionChange
	if dir, err := statedir.OpenReadOnly(StateDir); err == nil && here.Role == config.ControlPlane {
		if there, err := dir.Get(journal.VersionChangeFile, &j); there && err == nil && j.Snapshot != "" {
			remedy += fmt.Sprintf("; what etcd held before %s is in %s", j.To, j.Snapshot)
		}
	}
	return exit.New(exit.Input, what, remedy)
}
