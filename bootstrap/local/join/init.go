package join

import (
	"bytes"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
)

// InitOptions are the settings of slipway init. The zero value takes all settings from this machine and its bundle.
type InitOptions struct {
	File              string // cluster file; if set, only Bundle and TrustedBundles also count
	Bundle            string // path of the bundle; "" to look beside the program
	Name              string // cluster name; "" for "kubernetes"
	Kubernetes        string
	Node              string     // node name; "" for the host name
	Address           netip.Addr // node address; the zero value detects it
	SecondaryAddress  netip.Addr // for dual-stack; the zero value detects it
	Endpoint          string
	LoadBalancer      config.LBKind // "" for a virtual IP if there is an endpoint, else none
	Pods              netip.Prefix
	Services          netip.Prefix
	SecondaryPods     netip.Prefix
	SecondaryServices netip.Prefix
	Proxy             string
	ExtraSANs         []string
	DataDirectory     string // of this node; "" for the default
	Single            bool   // workloads run on this control plane, too

	TrustedBundles []string // digests of bundles and fingerprints of keys, besides those in File
}

// PrepareInit saves in [declaration.File] a cluster with this machine as its only node, and returns that cluster. It
// installs nothing. Repeating the call with the same options is safe. Other options replace the saved cluster and its
// keys if nothing is installed yet, and are refused otherwise.
func PrepareInit(l fleet.Local, o InitOptions) (*config.Cluster, error) {
	c, err := o.load(l)
	if err != nil {
		return nil, err
	}
	c.TrustedBundles = append(c.TrustedBundles, o.TrustedBundles...)
	if c, err = declaration.CompleteAs(fleet.FlagsFileName, c, o.Bundle); err != nil {
		return nil, err
	}
	dir, file := l.Path(declaration.Dir), l.Path(declaration.File)
	before, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	installed, hasState := l.Has(node.InventoryFile), l.Has(declaration.StateDir)
	text := config.Write(c) // with all defaults, so that init -f with this file gives the same cluster
	switch same := bytes.Equal(before, text); {
	case installed && hasState && !same && guardNotGrown(before, c) != nil:
		return nil, guardNotGrown(before, c)
	case installed && !hasState:
		return nil, exit.New(exit.Input, "this machine is in a cluster already, which was not begun on it",
			"take it out of that cluster first, with slipway reset, or use another machine")
	case installed && !same:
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
	return declaration.Save(file, c, o.Bundle)
}

// UndoInit undoes [PrepareInit] after a refused init: it deletes the saved cluster file and keys. It does nothing if
// something is installed on the machine already, or if another init is running.
func UndoInit(l fleet.Local) error {
	state, err := statedir.Open(l.Path(declaration.StateDir))
	if err != nil {
		return nil //nolint:nilerr // another init is at work, which needs it
	}
	defer state.Close()
	if l.Has(node.InventoryFile) {
		return nil
	}
	return rmtree.RemoveAll(l.Path(declaration.Dir))
}

// guardNotGrown returns an error if the saved cluster file describes c plus control planes that joined later, and nil
// otherwise.
func guardNotGrown(saved []byte, c *config.Cluster) error {
	before, err := declaration.ReadStored(declaration.File, saved, c.Bundle)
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
	first.Nodes = slices.DeleteFunc(slices.Clone(before.Nodes), func(n config.Node) bool {
		return n.Name != c.Nodes[0].Name
	})
	if len(others) == 0 || !bytes.Equal(config.Write(&first), config.Write(c)) {
		return nil
	}
	return exit.New(exit.Input, "the cluster that was begun on this machine has other control planes by now: "+strings.Join(others, ", "),
		"init has nothing more to do here; slipway join --control-plane makes more of them, slipway reset takes this machine out")
}
