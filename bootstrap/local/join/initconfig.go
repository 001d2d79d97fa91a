package join

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// load returns the cluster from the file, or else from the flags. It refuses a file that needs slipway apply.
func (o InitOptions) load(l fleet.Local) (*config.Cluster, error) {
	if o.File != "" {
		c, err := config.Read(o.File, config.LoadOptions{NoSSH: true})
		if err != nil {
			return nil, err
		}
		if len(c.Nodes) != 1 || c.Nodes[0].Role != config.ControlPlane {
			return nil, c.Refuse(config.Objection{At: c.Places.Cluster, Summary: "Not one control plane",
				Detail: fmt.Sprintf("init begins a cluster with this machine alone, so the file must declare one node, a control plane, and it declares %d. The others join; or have slipway apply make them all over SSH.", len(c.Nodes))})
		}
		refused, err := preflight.RefusedFlags(c)
		if err != nil {
			return nil, err
		}
		if len(c.Manifests) > 0 {
			refused = append(refused,
				config.Objection{At: c.Manifests[0].At, Summary: "Manifests of a cluster made by hand",
					Detail: "Only slipway apply keeps a cluster's manifests, from the operator's machine. Remove manifests here, and use kubectl apply when the cluster is up."})
		}
		if at := c.Places.RouterPassword; !at.Empty() {
			refused = append(refused, config.Objection{At: at, Summary: "Password in a cluster made by hand",
				Detail: "Only slipway apply gives a cluster the password of its routers, from the operator's machine. Remove password_file here, and from the routers' settings the password."})
		}
		for _, n := range c.Nodes {
			if n.BMC != nil {
				refused = append(refused, config.Objection{At: n.Range, Summary: "BMC in a cluster made by hand",
					Detail: "Only slipway apply gives a cluster the passwords of its BMCs, from the operator's machine. Remove the bmc block here."})
			}
		}
		return c, c.Refuse(refused...)
	}
	return o.fromFlags(l)
}

// fromFlags builds the cluster from the flags.
func (o InitOptions) fromFlags(l fleet.Local) (c *config.Cluster, err error) {
	c = &config.Cluster{
		Name: cmp.Or(o.Name, "kubernetes"), Kubernetes: o.Kubernetes,
		Network: config.Network{
			Pods: o.Pods, SecondaryPods: o.SecondaryPods, Services: o.Services, SecondaryServices: o.SecondaryServices, Proxy: o.Proxy,
		},
		PKI: config.PKI{ExtraSANs: o.ExtraSANs},
	}
	c.LoadBalancer.Kind = cmp.Or(o.LoadBalancer, config.Direct)
	if o.Endpoint != "" {
		c.LoadBalancer.Kind = cmp.Or(o.LoadBalancer, config.VIP)
		if c.Endpoint, c.EndpointName, err = config.ParseEndpoint(o.Endpoint); err != nil {
			return nil, fleet.FlagErrorf("endpoint", "%w", err)
		}
	}
	n := config.Node{Name: o.Node, Role: config.ControlPlane, Address: o.Address, SecondaryAddress: o.SecondaryAddress, Taints: []config.Taint{}}
	if n.DataDirectory, err = cleanDataDirectory(o.DataDirectory); err != nil {
		return nil, err
	}
	if !o.Single {
		n.Taints = []config.Taint{declaration.ControlPlaneTaint}
	}
	if n, err = declaration.CompleteLocalNode(l, n, o.Endpoint); err != nil {
		return nil, err
	}
	if n, err = declaration.FitIPFamilies(n, c.Network); err != nil {
		return nil, err
	}
	c.Nodes = []config.Node{n}
	if c.Kubernetes == "" {
		c.Kubernetes, err = bundleVersion(o.Bundle)
	}
	return c, err
}

// bundleVersion returns the Kubernetes version of the bundle at path. If path is "", it returns the newest supported
// version for which it finds a bundle.
func bundleVersion(path string) (string, error) {
	if path != "" {
		return bundle.ReadVersion(path)
	}
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	bundles, err := bundle.List(".", self, runtime.GOARCH)
	if err != nil {
		return "", err
	}
	maps.DeleteFunc(bundles, func(version, _ string) bool { return !kubeversion.Known().Accepts(version) })
	if len(bundles) == 0 {
		_, err := bundle.Find(".", self, kubeversion.Default(), runtime.GOARCH)
		return "", fmt.Errorf("no bundle was found: name one with --bundle (%w)", err)
	}
	return bundleVersion(bundles[slices.MaxFunc(slices.Collect(maps.Keys(bundles)), kubeversion.Compare)])
}

// cleanDataDirectory checks the value of --data-directory, which may be "", and returns it as a clean path.
func cleanDataDirectory(dir string) (string, error) {
	if dir == "" {
		return "", nil
	}
	if problem := config.CheckDataDirectory(dir); problem != "" {
		return "", fleet.FlagErrorf("data-directory", "%s", problem)
	}
	return filepath.Clean(dir), nil
}
