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
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// Paths of the local cluster file and state directory on a machine that slipway init or join made.
const (
	Dir      = layout.Home + "/cluster"
	File     = Dir + "/cluster.hcl"
	StateDir = layout.LocalState
)

// Save writes c to path as a cluster file, and adds c.TrustedBundles to the list that is stored beside it. It returns
// a completed copy of c that has this path, a state directory beside it, the given bundle and the whole list.
func Save(path string, c *config.Cluster, bundle string) (*config.Cluster, error) {
	if err := durable.WriteFile(path, config.Write(c), 0o600); err != nil {
		return nil, err
	}
	saved := *c
	var err error
	if saved.TrustedBundles, err = addTrusted(filepath.Dir(path), c.TrustedBundles); err != nil {
		return nil, err
	}
	return config.Complete(path, &saved, config.LoadOptions{Growing: true,
		StateDir: filepath.Join(filepath.Dir(path), filepath.Base(StateDir)), Bundle: bundle})
}

// SaveLocal writes f.Cluster to [File] and remembers f.TrustedBundles, for later commands on this machine.
func SaveLocal(f *fleet.Fleet) error {
	if err := durable.MkdirAll(f.Local.Path(Dir), 0o700); err != nil {
		return err
	}
	c := *f.Cluster
	c.TrustedBundles = f.TrustedBundles
	_, err := Save(f.Local.Path(File), &c, c.Bundle)
	return err
}

// LoadLocal reads the local cluster file, [File], and returns the cluster and the name of the node that has one of this
// machine's addresses. The error is [fs.ErrNotExist] if neither slipway init nor join made this machine.
func LoadLocal(l fleet.Local) (c *config.Cluster, local string, err error) {
	if c, err = LoadLocalCluster(l); err != nil {
		return nil, "", err
	}
	addresses := l.Prefixes()
	for _, n := range c.Nodes {
		if slices.ContainsFunc(addresses, func(p netip.Prefix) bool { return p.Addr() == n.Address }) {
			return c, n.Name, nil
		}
	}
	return nil, "", fmt.Errorf("%s names no node with an address of this machine: slipway init makes the cluster anew where nothing came of it, and slipway reset takes it off", File)
}

// LoadLocalCluster is like [LoadLocal], but does not look for this machine's node, so it also works after the address has
// changed.
func LoadLocalCluster(l fleet.Local) (*config.Cluster, error) {
	text, err := os.ReadFile(l.Path(File))
	if err != nil {
		return nil, err
	}
	c, err := config.ReadStored(File, text, config.LoadOptions{Growing: true, StateDir: l.Path(StateDir)})
	if err != nil {
		return nil, err
	}
	c.TrustedBundles, err = LoadTrustedBundles(l)
	return c, err
}

// LoadLocalNode is like [LoadLocal], but returns the whole node, for slipway upgrade. If there is no local cluster file, the error
// says how to upgrade instead.
func LoadLocalNode(l fleet.Local) (c *config.Cluster, local config.Node, err error) {
	c, name, err := LoadLocal(l)
	switch {
	case errors.Is(err, fs.ErrNotExist) && l.Has(node.InventoryFile):
		return nil, local, exit.New(exit.Input, "slipway apply made this machine, from a cluster's file elsewhere",
			`where that file is: write kubernetes = "…" into it, and slipway apply -f FILE`)
	case errors.Is(err, fs.ErrNotExist):
		return nil, local, exit.New(exit.Input, "this machine is in no cluster that was made by hand",
			"run this on a machine that slipway init or join made; with a cluster's file, slipway apply -f FILE upgrades")
	case err != nil:
		return nil, local, err
	}
	return c, c.Nodes[slices.IndexFunc(c.Nodes, func(n config.Node) bool { return n.Name == name })], nil
}
