package config

import (
	"slices"

	"github.com/zclconf/go-cty/cty"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// NodeGroup is the label and the nodes attribute of a block that may apply to some nodes only, such as kubelet "large".
type NodeGroup struct {
	Name  string            // "" for the block without a label, which applies to all nodes
	Nodes map[string]string // labels that a node must have; nil for all nodes
}

// Selects reports whether the block applies to n. Only a block without a nodes attribute applies to load-balancer nodes.
func (g NodeGroup) Selects(n Node) bool { return len(g.Nodes) == 0 || n.isOneOf(g.Nodes) }

// groupedType returns the schema of a block that stands once for all nodes, and once with a label for each group of nodes.
func groupedType(name string, attrs ...hclfile.Attribute) *hclfile.BlockType {
	attrs = append(attrs, optional("nodes", cty.Map(cty.String)))
	return &hclfile.BlockType{Name: name, Label: `a name for some nodes, such as "large"`, LabelOptional: true, OncePerLabel: true, Attrs: attrs}
}

// readGroups calls read for each block of a [groupedType]: first for the one without a label, then for the others in the
// file's order. The nodes must have been read.
func (d *draft) readGroups(top hclfile.Section, name string, read func(NodeGroup, hclfile.Section)) {
	blocks := top.Block.All(name)
	slices.SortStableFunc(blocks, func(a, b *hclfile.Block) int { return min(len(a.Label), 1) - min(len(b.Label), 1) })
	for _, b := range blocks {
		s := top.Of(b)
		g := NodeGroup{Name: b.Label, Nodes: selector(s)}
		switch {
		case b.Unlabelled() && s.Has("nodes"):
			d.Errorf(s.At("nodes"), "Missing label", `The %s block without a label applies to all nodes. Give this one a name: %[1]s "large" { … }`, name)
		case b.Unlabelled():
		case len(validation.IsDNS1123Subdomain(b.Label)) > 0:
			d.Errorf(b.LabelRange, "Bad name", "%q is no name for a %s block: expected lower-case letters, digits, - and dots.", b.Label, name)
		case !s.Has("nodes"):
			d.Errorf(s.Head(), `Missing attribute "nodes"`, `A %s block with a label selects nodes by their labels. Write: nodes = { size = "large" }`, name)
		case d.knowsAllNodes() && !slices.ContainsFunc(d.Nodes, g.Selects):
			d.Errorf(s.At("nodes"), "No node has these labels", "No control plane or worker in this file has these labels, so the block has no effect. Add them to a node's labels, or remove the block.")
		}
		read(g, s)
	}
}

// knowsAllNodes reports whether d.Nodes is complete. A machine that joins by hand knows only itself.
func (d *draft) knowsAllNodes() bool { return !d.partial && !d.opts.OnNode }

// group adds a block of a [groupedType], with its nodes attribute, unless fill leaves it empty.
func (w writer) group(name string, g NodeGroup, fill func(b writer)) {
	if g.Name == "" {
		w.settings(name, fill)
		return
	}
	b := w.block(name, g.Name)
	b.pairs("nodes", g.Nodes)
	fill(b)
}
