package desired

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeflags"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// FlagWarnings returns a warning for each deprecated component flag or feature gate in the cluster file, with its line.
// It also warns if the bundle has another etcd release than the flags were checked for.
func FlagWarnings(via *reach.Reach) (out []string, err error) {
	if len(via.ControlPlanes()) == 0 { // a worker that changes only itself runs none of these components
		return nil, nil
	}
	found, err := preflight.CheckFlags(via.Cluster)
	for _, p := range found {
		switch {
		case !p.Warning:
		case p.At.Filename == "":
			out = append(out, p.Detail)
		default:
			out = append(out, fmt.Sprintf("%s line %d: %s", p.At.Filename, p.At.Start.Line, p.Detail))
		}
	}
	if err != nil || len(via.Cluster.Flags["etcd"]) == 0 {
		return out, err
	}
	known, err := kubeflags.Etcd(via.Cluster.Kubernetes)
	if err != nil {
		return nil, err
	}
	if v := via.EtcdVersion(); kubeversion.MinorOf(v) != known.Version {
		out = append(out, fmt.Sprintf("the bundle's etcd is release %s, and the flags of the file were checked "+
			"by those of %s", v, known.Version))
	}
	return out, nil
}

// Preflight checks the facts of the observed machines. The error lists all that forbids installing on them.
// Each warning appears once, with the names of all machines that it is about.
func Preflight(via *reach.Reach, observed []*reach.Machine) (texts []string, err error) {
	return checkFacts(via, observed, via.IsFirstApply())
}

// PreflightRestore is [Preflight] for all machines of a cluster that has run before, whatever the state directory knows.
func PreflightRestore(via *reach.Reach) (texts []string, err error) {
	return checkFacts(via, via.Machines, false)
}

func checkFacts(via *reach.Reach, observed []*reach.Machine, isNew bool) (texts []string, err error) {
	bundles, err := via.SelectBundles()
	if err != nil {
		return nil, err
	}
	var machines []preflight.Machine
	for _, m := range observed {
		machines = append(machines, preflight.Machine{Node: m.Node, Facts: m.Facts, Skew: m.Skew,
			PayloadBytes: PayloadBytes(via, m), FromKubeadm: m.FromKubeadm, Remedies: via.Remedies(), NewCluster: isNew})
	}
	var unfit []error
	var warnings []string
	about := map[string][]string{}
	for _, p := range preflight.Check(via.Cluster, via.Certs.ClusterID(), machines) {
		if !p.Warning {
			unfit = append(unfit, exit.Unfit(p.Node, p.What, p.Remedy))
			continue
		}
		text := p.What + " (" + p.Remedy + ")"
		if about[text] == nil {
			warnings = append(warnings, text)
		}
		about[text] = append(about[text], p.Node)
	}
	for _, text := range warnings {
		texts = append(texts, plan.Names(about[text])+": "+text)
	}
	old, err := FlagWarnings(via)
	return slices.Concat(texts, addedImageWarnings(observed, bundles), old), errors.Join(append(unfit, err)...)
}

// PayloadBytes returns the size in bytes of the programs and images that m's role gets from the bundle. It returns 0 if m
// belongs to a cluster already. Architectures differ little in size, so it counts in via.Bundle for all of them.
func PayloadBytes(via *reach.Reach, m *reach.Machine) (bytes int64) {
	if m.Facts.Cluster != "" {
		return 0
	}
	binaries, images := via.Bundle.ForRole(string(m.Node.Role))
	seen := map[string]bool{}
	add := func(b node.Blob) {
		if !seen[b.Digest] {
			seen[b.Digest] = true
			bytes += b.Size
		}
	}
	for _, b := range binaries {
		add(b.Blob)
	}
	for _, i := range images {
		for _, b := range i.Blobs {
			add(b)
		}
	}
	return bytes
}

// addedImageWarnings names the nodes whose bundle lacks images that the user has added to another of the bundles.
func addedImageWarnings(machines []*reach.Machine, bundles []*bundle.Bundle) (warnings []string) {
	var all []string
	for _, b := range bundles {
		all = append(all, b.Manifest().AddedImages()...)
	}
	names := reach.NamesByArch(slices.DeleteFunc(slices.Clone(machines), func(m *reach.Machine) bool { return m.Node.Role == config.LoadBalancer }))
	for _, b := range bundles {
		own, nodes := b.Manifest().AddedImages(), names[b.Manifest().Arch]
		missing := slices.DeleteFunc(slices.Clone(all), func(ref string) bool { return slices.Contains(own, ref) })
		if len(missing) > 0 && len(nodes) > 0 {
			warnings = append(warnings, fmt.Sprintf("%s: bundle %s lacks %s (add that with `slipway bundle add-image`, or keep "+
				"its pods away with a nodeSelector for kubernetes.io/arch)", strings.Join(nodes, ", "), b.Path(), sanitize.JoinWithAnd(missing)))
		}
	}
	return warnings
}
