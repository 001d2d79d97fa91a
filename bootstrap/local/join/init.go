package join

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
)

// InitOptions describes the cluster that slipway init starts on this machine. The zero value takes everything from the machine and its bundle.
type InitOptions struct {
	File         string // cluster file with this machine as its only node; then only Bundle and TrustedBundles are used besides
	Bundle       string // path of the bundle; "" to look beside the program
	Name         string // of the cluster
	Kubernetes   string
	Node         string     // name; "" for the host's
	Address      netip.Addr // invalid for the one that declaration.Suggest finds
	Endpoint     string
	LoadBalancer config.LBKind // "" for a shared address if there is an endpoint, else none
	Pods         netip.Prefix
	Services     netip.Prefix
	Proxy        string
	ExtraSANs    []string
	Single       bool // workloads run on this control plane, too

	TrustedBundles []string // digests of bundles and fingerprints of keys, besides those in File
}

// NewCluster creates the cluster file with this machine as its only node, and saves it on the machine. With the same settings it returns the same
// cluster again. With other settings it replaces a cluster of which nothing was installed yet, and refuses otherwise.
func NewCluster(b InitOptions) (*config.Cluster, error) { return b.keep(layout.Home) }

// keep is NewCluster with another home directory, for tests.
func (b InitOptions) keep(home string) (*config.Cluster, error) {
	c, err := b.declared()
	if err != nil {
		return nil, err
	}
	c.TrustedBundles = append(c.TrustedBundles, b.TrustedBundles...)
	if c, err = declaration.CompleteAs(fleet.DraftName, c, b.Bundle); err != nil {
		return nil, err
	}
	dir := filepath.Join(home, filepath.Base(declaration.Dir))
	file := filepath.Join(dir, filepath.Base(declaration.File))
	before, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	kept, unreadable := declaration.ReadStored(declaration.File, before, c.Bundle)
	if unreadable == nil {
		before = config.Write(kept) // another version of the program may have left other lines empty
	}
	changed, begun := fleet.Exists(filepath.Join(home, "inventory.json")), fleet.Exists(filepath.Join(dir, filepath.Base(declaration.StateDir)))
	protections := &config.Cluster{Network: config.Network{DenyExternalIPs: true}, PodSecurity: config.PodSecurity{Enforce: "baseline"}}
	if changed && unreadable == nil { // an existing cluster stays as it is
		protections = kept
	}
	c.Network.DefaultDenyExternalIPs(protections.Network.DenyExternalIPs)
	c.PodSecurity.Enforce = cmp.Or(c.PodSecurity.Enforce, protections.PodSecurity.Enforce)
	text := config.Write(c) // with all defaults, so that init -f with this file gives the same cluster
	switch same := bytes.Equal(before, text); {
	case changed && begun && !same && grown(before, c) != nil:
		return nil, grown(before, c)
	case changed && !begun:
		return nil, exit.New(exit.Input, "this machine is in a cluster already, which was not begun on it",
			"take it out of that cluster first, with slipway reset, or use another machine")
	case changed && !same:
		return nil, exit.New(exit.Input, "a cluster was begun on this machine with other settings, which "+file+" holds",
			"run init with those settings (init -f "+file+") to finish or repair it, "+
				"slipway upgrade for another version of Kubernetes, or slipway reset to take it off first")
	case !same:
		// Nothing was installed yet: only this machine has the keys, and nothing uses them.
		if err := rmtree.RemoveAll(dir); err != nil {
			return nil, err
		}
	}
	if err := durable.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	return declaration.Save(file, c, b.Bundle)
}

// Withdraw removes what NewCluster has kept, unless the machine was changed since: an init that is refused leaves nothing behind, and nothing
// has the keys that go.
func Withdraw() error { return withdraw(layout.Home) }

func withdraw(home string) error {
	dir := filepath.Join(home, filepath.Base(declaration.Dir))
	state, err := statedir.Open(filepath.Join(dir, filepath.Base(declaration.StateDir)))
	if err != nil {
		return nil //nolint:nilerr // another init is at work, which needs it
	}
	defer state.Close()
	if fleet.Exists(filepath.Join(home, "inventory.json")) {
		return nil
	}
	return rmtree.RemoveAll(dir)
}

// grown returns an error if the saved cluster is c with more control planes, and nil if not.
func grown(kept []byte, c *config.Cluster) error {
	before, err := declaration.ReadStored(declaration.File, kept, c.Bundle)
	if err != nil {
		return nil //nolint:nilerr // whatever it is, it is not c
	}
	var others []string
	for _, n := range before.ControlPlanes() {
		if n.Name != c.Nodes[0].Name {
			others = append(others, n.Name)
		}
	}
	first := *before
	first.Nodes = slices.DeleteFunc(slices.Clone(before.Nodes), func(n config.Node) bool { return n.Name != c.Nodes[0].Name })
	if len(others) == 0 || !bytes.Equal(config.Write(&first), config.Write(c)) {
		return nil
	}
	return exit.New(exit.Input, "the cluster that was begun on this machine has other control planes by now: "+strings.Join(others, ", "),
		"init has nothing more to do here; slipway join --control-plane makes more of them, slipway reset takes this machine out")
}
