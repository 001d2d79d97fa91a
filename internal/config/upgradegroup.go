package config

import (
	"cmp"
	"slices"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"

	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// UpgradeGroup is an upgrade block with a label. It applies to the workers that it selects.
type UpgradeGroup struct {
	NodeGroup
	MaxUnavailable string    // as in [Upgrade], of the group's workers; "" if it is not set
	Kubernetes     string    // the version at which the workers are held; "" if they follow the cluster
	KubernetesAt   hcl.Range // of that version
}

// Selects reports whether n is a worker with the group's labels.
func (g UpgradeGroup) Selects(n Node) bool { return n.Role == Worker && g.NodeGroup.Selects(n) }

// MaxKubeletSkew is how many minor versions a kubelet may be older than the API servers.
// See https://kubernetes.io/releases/version-skew-policy/#kubelet
const MaxKubeletSkew = 3

// HeldAt returns the version at which an upgrade block holds n, or "" if n follows the cluster. Of several versions, the
// oldest counts. One that is newer than the cluster's does not, as in a rollback.
func (c *Cluster) HeldAt(n Node) (version string) {
	for _, g := range c.Upgrade.Groups {
		if g.Kubernetes != "" && g.Selects(n) && !kubeversion.Older(cmp.Or(version, c.Kubernetes), g.Kubernetes) {
			version = g.Kubernetes
		}
	}
	return version
}

// VersionOf returns the version of Kubernetes that the kubelet of n must have.
func (c *Cluster) VersionOf(n Node) string { return cmp.Or(c.HeldAt(n), c.Kubernetes) }

// HeldBack returns a cluster for each version that some workers have in place of c's, the oldest first. It has that version,
// only those workers, and only the settings of their kubelets. So it can be checked like any cluster.
func (c *Cluster) HeldBack() (parts []*Cluster) {
	for _, n := range c.Workers() {
		version := c.VersionOf(n)
		if version == c.Kubernetes {
			continue
		}
		i := slices.IndexFunc(parts, func(p *Cluster) bool { return p.Kubernetes == version })
		if i < 0 {
			part := *c
			part.Kubernetes, part.Nodes, part.Flags, part.Files, part.KubeProxy, part.Containerd = version, nil, nil, nil, nil, nil
			i, parts = len(parts), append(parts, &part)
		}
		parts[i].Nodes = append(parts[i].Nodes, n)
	}
	for _, p := range parts {
		p.Kubelet.Overlays = slices.DeleteFunc(slices.Clone(c.Kubelet.Overlays), func(o Overlay) bool {
			return !slices.ContainsFunc(p.Nodes, o.Selects)
		})
	}
	slices.SortFunc(parts, func(a, b *Cluster) int { return kubeversion.Compare(a.Kubernetes, b.Kubernetes) })
	return parts
}

// BatchLimit returns how many workers may be unavailable together with n. Only workers with the same key may: those for
// which the same upgrade blocks set max_unavailable. The least of these limits counts.
func (c *Cluster) BatchLimit(n Node) (size int, key string) {
	for _, g := range c.Upgrade.Groups {
		if g.MaxUnavailable == "" || !g.Selects(n) {
			continue
		}
		members := slices.DeleteFunc(c.Workers(), func(w Node) bool { return !g.Selects(w) })
		limit := shareOf(g.MaxUnavailable, len(members))
		size, key = min(cmp.Or(size, limit), limit), key+g.Name+" "
	}
	if key == "" {
		size = shareOf(c.Upgrade.MaxUnavailable, len(c.Workers()))
	}
	return size, key
}

func upgradeType() *hclfile.BlockType {
	t := groupedType("upgrade",
		optional("max_unavailable", cty.String),
		optional("kubernetes", cty.String),
		optional("drain_timeout", cty.String),
		optional("gate_timeout", cty.String),
		optional("delete_bare_pods", cty.Bool),
	)
	t.Blocks = []*hclfile.BlockType{checkType()}
	return t
}

// readUpgrades reads all upgrade blocks. The nodes must have been read.
func (d *draft) readUpgrades(top hclfile.Section) {
	d.Upgrade = defaultUpgrade()
	d.readGroups(top, "upgrade", func(g NodeGroup, s hclfile.Section) {
		if g.Name != "" {
			d.Upgrade.Groups = append(d.Upgrade.Groups, d.readUpgradeGroup(g, s))
			return
		}
		if s.Has("kubernetes") {
			d.Errorf(s.NameAt("kubernetes"), "Missing label", `Only an upgrade block with a label holds workers back. Write: upgrade "rack-b" { nodes = { rack = "b" } … }`)
		}
		d.Upgrade = readUpgrade(s)
	})
}

func (d *draft) readUpgradeGroup(nodes NodeGroup, s hclfile.Section) UpgradeGroup {
	g := UpgradeGroup{NodeGroup: nodes, MaxUnavailable: readShare(s)}
	for _, name := range []string{"drain_timeout", "gate_timeout", "delete_bare_pods"} {
		if s.Has(name) {
			d.Errorf(s.NameAt(name), "Attribute for all nodes", "%s belongs in the upgrade block without a label.", name)
		}
	}
	for _, b := range s.Block.All("check") {
		d.Errorf(b.DefRange, "Block for all nodes", "A check belongs in the upgrade block without a label.")
	}
	if d.knowsAllNodes() && slices.ContainsFunc(d.Nodes, nodes.Selects) && !slices.ContainsFunc(d.Nodes, g.Selects) {
		d.Errorf(s.At("nodes"), "No worker has these labels", "An upgrade block with a label applies only to workers, since no control plane can stay behind. Select a worker, or remove the block.")
	}
	if version, ok := s.Text("kubernetes"); ok {
		g.Kubernetes, g.KubernetesAt = version, s.At("kubernetes")
		d.checkHeldVersion(g)
	}
	return g
}

func (d *draft) checkHeldVersion(g UpgradeGroup) {
	known := d.opts.Minors
	switch {
	case d.opts.stored && kubeversion.Valid(g.Kubernetes): // only a cluster file holds nodes back
	case !known.Accepts(g.Kubernetes):
		d.Errorf(g.KubernetesAt, unsupported, "Slipway accepts any patch release of %s, and this is %q. %s", known, g.Kubernetes, known.Hint(g.Kubernetes))
	case d.opts.OnNode:
		d.Errorf(g.KubernetesAt, "Not on a node", "Only `slipway apply` holds workers back. Remove this line: by hand, a worker keeps its version until you upgrade it.")
	case d.Kubernetes == "":
	case kubeversion.Older(d.Kubernetes, g.Kubernetes):
		d.Errorf(g.KubernetesAt, "Newer than the cluster", "No kubelet may be newer than the API servers, which have %s. Write that version or an older one, or remove this line.", d.Kubernetes)
	case kubeversion.MinorsBetween(g.Kubernetes, d.Kubernetes) > MaxKubeletSkew:
		d.Errorf(g.KubernetesAt, "Too far behind", "A kubelet may be at most %d minor versions older than the API servers, which would have %s. First upgrade these workers: remove this line, and apply with the version that the cluster has now.", MaxKubeletSkew, d.Kubernetes)
	}
}
