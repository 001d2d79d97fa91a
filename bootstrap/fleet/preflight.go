package fleet

import (
	"errors"
	"fmt"
	"strings"

	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/config/kubeflags"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
)

// DraftName stands for the file in errors about what flags have made of it.
const DraftName = "flags"

// FlagWarnings are what upstream says of flags and feature gates of the file that are on their way out, each with its place.
func FlagWarnings(r *Fleet) (out []string, err error) {
	if len(r.ControlPlanes()) == 0 { // a worker that changes itself: none of them is run there
		return nil, nil
	}
	found, err := preflight.CheckFlags(r.Cluster)
	for _, f := range found {
		switch {
		case !f.Warning:
		case f.At.Filename == "":
			out = append(out, f.Detail)
		default:
			out = append(out, fmt.Sprintf("%s line %d: %s", f.At.Filename, f.At.Start.Line, f.Detail))
		}
	}
	if err != nil || len(r.Cluster.Flags["etcd"]) == 0 {
		return out, err
	}
	known, err := kubeflags.Etcd()
	if err != nil {
		return nil, err
	}
	if v := r.Bundle.Manifest().Versions["etcd"]; kubeversion.MinorOf(v) != known.Version {
		out = append(out, fmt.Sprintf("the bundle's etcd is release %s, and the flags of the file were checked by those of %s", v, known.Version))
	}
	return out, nil
}

// Preflight checks the facts of the observed machines. The error lists all that forbids installing on them.
// Each warning appears once, with the names of all machines that it is about.
func Preflight(r *Fleet, observed []*Machine) (texts []string, err error) {
	var machines []preflight.Machine
	for _, m := range observed {
		machines = append(machines, preflight.Machine{Node: m.Node, Facts: m.Facts, Skew: m.Skew, PayloadBytes: Needs(r, m), FromKubeadm: m.FromKubeadm})
	}
	var unfit []error
	var warnings []string
	about := map[string][]string{}
	judged := *r.Cluster
	if r.LocalNode != "" || r.Cluster.File == DraftName {
		judged.Etcd.AllowSlowDisk = true // by hand there is no file that could say so, and whoever is there sees the warning
	}
	for _, f := range preflight.Check(&judged, r.Certs.ClusterID(), machines) {
		if !f.Warning {
			unfit = append(unfit, Unfit(f.Node, f.What, f.Remedy))
			continue
		}
		text := f.What + " (" + f.Remedy + ")"
		if about[text] == nil {
			warnings = append(warnings, text)
		}
		about[text] = append(about[text], f.Node)
	}
	for _, text := range warnings {
		texts = append(texts, strings.Join(about[text], ", ")+": "+text)
	}
	old, err := FlagWarnings(r)
	return append(texts, old...), errors.Join(append(unfit, err)...)
}

// Needs is the size of what the machine's role is sent, in bytes, on a machine that has none of it.
func Needs(f *Fleet, m *Machine) (bytes int64) {
	if m.Facts.Cluster != "" {
		return 0
	}
	binaries, images := f.Bundle.ForRole(string(m.Node.Role))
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
