package config

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Runtime is a runtime block: a container runtime in addition to runc. Pods select it by the RuntimeClass of the same
// name.
type Runtime struct {
	Name    string
	Program string            // absolute path of what is run in place of runc; "" where there is a Shim
	Shim    string            // containerd's name of another shim: io.containerd.runsc.v1
	Config  string            // absolute path of the Shim's own settings; "" for its defaults
	Nodes   map[string]string // labels of the nodes that have it; nil for all
}

var shimName = regexp.MustCompile(`^[a-z][a-z0-9-]*(\.[a-z0-9-]+)+\.v[0-9]+$`)

// readRuntimes comes after the nodes.
func (d *draft) readRuntimes(top hclfile.Section) {
	if top.Block == nil {
		return
	}
	seen := map[string]bool{"runc": true}
	for _, b := range top.Block.All("runtime") {
		s, r := top.Of(b), Runtime{Name: b.Label}
		switch wrong := validation.IsDNS1123Label(b.Label); {
		case b.Unlabelled():
		case len(wrong) > 0:
			d.Errorf(b.LabelRange, "Bad runtime name", "%q is no name for a RuntimeClass: expected lower-case letters, digits and -, such as nvidia.", b.Label)
		case seen[b.Label]:
			d.Errorf(b.LabelRange, "Runtime name taken", "There is a runtime %q already; runc is the one that pods have by default.", b.Label)
		}
		seen[b.Label] = true
		r.Program = onNodes(s, "program", "/usr/bin/nvidia-container-runtime")
		r.Config = onNodes(s, "config", "/etc/containerd/runsc.toml")
		if shim, ok := s.Text("shim"); ok {
			if !shimName.MatchString(shim) {
				d.Errorf(s.At("shim"), "Bad shim", "%q is no shim's name as containerd knows it, such as io.containerd.runsc.v1.", shim)
			}
			r.Shim = shim
		}
		switch {
		case s.Has("program") == s.Has("shim"):
			d.Errorf(s.Head(), "What runs the containers?", "Set either program, for one that takes runc's place, such as NVIDIA's, or shim, for one that has a shim of its own, such as gVisor.")
		case s.Has("program") && s.Has("config"):
			d.Errorf(s.At("config"), "Settings without a shim", "Only a shim is told where its settings are. A program has a place of its own for them. Remove config.")
		}
		r.Nodes = selector(s)
		// A machine that knows itself only may belong to a cluster that has such nodes.
		if d.knowsAllNodes() && !slices.ContainsFunc(d.Nodes, r.Selects) {
			d.Errorf(s.At("nodes"), "No node for the runtime", "No control plane or worker in this file has these labels, so no pod could use %s. Add them to a node's labels.", b.Label)
		}
		d.Runtimes = append(d.Runtimes, r)
	}
}

// onNodes reads the path of a file that nodes have; "" if there is none.
func onNodes(s hclfile.Section, name, example string) string {
	file, ok := s.Text(name)
	if ok && (!path.IsAbs(file) || path.Clean(file) != file || !hclfile.Printable(file) || strings.ContainsAny(file, `"\`)) {
		s.Errorf(s.At(name), "Bad path", "%q is no file on a node: expected an absolute path, such as %s.", file, example)
	}
	return file
}

// Selects reports whether node n has the runtime: n is no load-balancer node, and has all labels in r.Nodes.
func (r Runtime) Selects(n Node) bool { return n.isOneOf(r.Nodes) }

func (w writer) runtime(r Runtime) {
	b := w.block("runtime", r.Name)
	b.text("program", r.Program)
	b.text("shim", r.Shim)
	b.text("config", r.Config)
	b.pairs("nodes", r.Nodes)
}
