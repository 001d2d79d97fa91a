// Package config turns a cluster file into a Cluster. What it returns is complete (defaults filled in), checked, and not changed by anyone afterwards.
// Each block of the file has its own file here: its settings, how they are read and checked, and how they are written.
package config

import (
	"cmp"
	"net/netip"
	"path/filepath"

	"github.com/hashicorp/hcl/v2"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Cluster is one cluster as declared.
type Cluster struct {
	Name         string
	Kubernetes   string         // version without "v": 1.30.3
	Endpoint     netip.AddrPort // where clients reach the API; zero with node_local and no endpoint
	EndpointName string         // set instead of Endpoint's address when the endpoint is a DNS name; the port is Endpoint's
	StateDir     string         // operator's state directory, absolute
	Bundle       string         // path of the bundle file, absolute; "" to look beside the file and the binary
	LoadBalancer LoadBalancing
	Network      Network
	Forwards     []Forward // domains whose names other servers know, in the file's order
	SSH          SSH
	PKI          PKI
	Etcd         Etcd
	Flags        map[string]map[string]string // of the control plane's programs, beside Slipway's: value by flag by program
	OIDC         []OIDC                       // in the file's order
	PodSecurity  PodSecurity
	Audit        Audit
	Kubelet      Kubelet
	Volumes      Volumes
	Cloud        Cloud
	AddressPools []AddressPool // in the file's order; none: no Service has an address outside of the cluster
	Metrics      bool          // those of schedulers, controller managers and etcd can be read from other machines
	Registries   []Registry    // in the file's order
	Proxy        Proxy
	Runtimes     []Runtime // beside runc, in the file's order
	Upgrade      Upgrade
	Drill        Drill
	Backup       *Backup        // nil: none by schedule
	Manifests    []ManifestPath // in the file's order
	Nodes        []Node         // in the file's order
	File         string         // path the cluster was read from
	Places       Places         // in the file
	digest       string
	sources      map[string]*hcl.File // to show Places in

	// TrustedBundles are digests of bundles and fingerprints of keys that the operator trusts. They are never part of a
	// stored declaration: Write leaves them out, and ReadStored refuses them.
	TrustedBundles []string
}

// Digest is "sha256:…" over everything that was read to make the cluster: the file, files of variables,
// variables, and what file() and fileexists() gave. A stored plan carries it, to know the file again.
func (c *Cluster) Digest() string { return c.digest }

// ControlPlanes lists the control-plane nodes in the file's order.
func (c *Cluster) ControlPlanes() []Node { return c.withRole(ControlPlane) }

// Workers lists the worker nodes in the file's order.
func (c *Cluster) Workers() []Node { return c.withRole(Worker) }

// LoadBalancers lists the nodes that hold a VIP: those of that role, or else the control planes.
func (c *Cluster) LoadBalancers() []Node {
	if c.LoadBalancer.Kind != VIP {
		return nil
	}
	if lbs := c.withRole(LoadBalancer); len(lbs) > 0 {
		return lbs
	}
	return c.ControlPlanes()
}

func (c *Cluster) withRole(r Role) []Node {
	var out []Node
	for _, n := range c.Nodes {
		if n.Role == r {
			out = append(out, n)
		}
	}
	return out
}

func (d *draft) readCluster(top hclfile.Section) {
	s := top.Sub("cluster")
	if s.Block == nil {
		d.Errorf(d.file.DefRange, "No cluster block", "The file must declare one cluster: cluster \"prod\" { kubernetes = %q }", d.opts.Minors.Default())
		d.unsure = true
		return
	}
	d.clusterAt = s.Block.DefRange
	d.Places.Cluster, d.Places.Kubernetes = d.clusterAt, s.At("kubernetes")
	d.Name = s.Block.Label
	if wrong := validation.IsDNS1123Label(d.Name); len(wrong) > 0 && !s.Block.Unlabelled() {
		d.Errorf(s.Block.LabelRange, "Bad cluster name", "%q is not a name that can stand in certificates and paths: expected lower-case letters, digits and -, at most 63, such as prod-1.", d.Name)
		d.Name = ""
	}
	d.readVersion(s)
	d.readEndpoint(s)
	d.StateDir = filepath.Join(d.Dir(), ".slipway", d.Name)
	if path, ok := s.File("state", "state folder", nil); ok {
		d.StateDir = path
	}
	if path, ok := s.File("bundle", "bundle", nil); ok {
		d.Bundle = path
	}
	d.TrustedBundles = readTrustedBundles(s)
	d.Manifests = readManifests(s)
	d.StateDir = cmp.Or(d.opts.StateDir, d.StateDir)
	d.Bundle = cmp.Or(d.opts.Bundle, d.Bundle)
}
