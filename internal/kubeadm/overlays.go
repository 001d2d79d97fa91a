package kubeadm

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeflags"
	"github.com/slipway/slipway/internal/kubeadm/effective"
)

// compareField judges one field of a program's configuration: the cluster has the value is, and would get will. It adds
// the field to keep if the cluster file may set it. An essential field cannot be lost.
func (r *reading) compareField(d difference, keep effective.Fields) {
	name := d.program + "." + strings.TrimPrefix(d.path.String(), "plugins.io.containerd.")
	what := fmt.Sprintf("it is %s, and would be %s", show(name, d.is), show(name, d.will))
	value := d.is
	if value == nil {
		value = zeroLike(d.will)
	}
	overlay := config.Overlays{{Config: effective.Fields{d.path: value}.Tree()}}
	remedy := r.objection(func(c *config.Cluster) {
		for _, runtime := range r.cluster.Runtimes { // a field may name one
			runtime.Nodes = nil
			c.Runtimes = append(c.Runtimes, runtime)
		}
		*map[string]*config.Overlays{
			kubeflags.Kubelet: &c.Kubelet.Overlays, kubeflags.KubeProxy: &c.KubeProxy, kubeflags.Containerd: &c.Containerd,
		}[d.program] = overlay
	})
	switch {
	case mayBeSecret(name, value):
		remedy = "every node can read the cluster's declaration, so it cannot hold this value"
	case d.is == nil && strings.HasPrefix(name, "kubelet.systemReserved.") && !r.file().Kubelet.NoReserve:
		remedy = "keep that with kubelet { reserve = false }"
	case remedy != "":
	default:
		keep[d.path] = value
		remedy = "keep it with config = " + effective.Format(overlay[0].Config) + " in a " + d.program + " block"
		remedy = strings.Replace(remedy, "a kube-proxy block", `component "kube-proxy"`, 1)
	}
	if d.essential != "" && keep[d.path] != nil {
		d.essential = remedy
	}
	if d.essential != "" {
		r.add(d.node, Finding{What: name + ": " + what, Remedy: d.essential, Refused: true})
	} else {
		r.lose(d.node, name, remedy, "%s", what)
	}
}

// difference is a field whose value a takeover would change.
type difference struct {
	node, program string
	path          effective.Path
	is, will      any
	essential     string // the remedy, if running pods would not survive the change
}

// differences returns the fields in which two configurations of a program differ, sorted by path.
func differences(node, program string, schema effective.Schema, is, will effective.Fields) (out []difference) {
	all := maps.Clone(is)
	maps.Copy(all, will)
	for _, p := range all.Paths() {
		d := difference{node: node, program: program, path: p, is: is[p], will: will[p]}
		// An entry such as featureGates.X=false, or a pointer to 0, differs from none.
		if !effective.Equal(d.is, d.will) || d.will == nil && schema.IsExplicit(p) && effective.Format(d.is) != "[]" {
			out = append(out, d)
		}
	}
	return out
}

// zeroLike returns the zero of value's type.
func zeroLike(value any) any {
	switch v := value.(type) {
	case bool:
		return false
	case []any:
		return []any{}
	case string:
		if _, err := time.ParseDuration(v); err == nil {
			return "0s"
		}
		return ""
	}
	return int64(0)
}

// overlays returns blocks that give each node its fields: one for what all nodes share, one for each set of equal nodes
// that a label selects, and one for each other node.
func (r *reading) overlays(byNode map[string]effective.Fields) (out config.Overlays) {
	nodes := r.cluster.Nodes
	if len(nodes) == 0 {
		return nil
	}
	shared := maps.Clone(byNode[nodes[0].Name])
	maps.DeleteFunc(shared, func(p effective.Path, value any) bool {
		return p == "providerID" || slices.ContainsFunc(nodes, func(n config.Node) bool {
			return effective.Format(byNode[n.Name][p]) != effective.Format(value)
		})
	})
	if len(shared) > 0 {
		out = append(out, config.Overlay{Config: shared.Tree()})
	}
	var order []string
	rest := map[string]effective.Fields{}
	equal := map[string][]string{} // names of nodes by their own fields
	for _, n := range nodes {
		own := maps.Clone(byNode[n.Name])
		rest[n.Name] = own
		maps.DeleteFunc(own, func(p effective.Path, _ any) bool { return shared[p] != nil })
		if key := effective.Format(own); len(own) > 0 {
			if equal[key] = append(equal[key], n.Name); len(equal[key]) == 1 {
				order = append(order, key)
			}
		}
	}
	for _, key := range order {
		names := equal[key]
		groups := [][]string{names}
		if r.selector(names) == nil {
			groups = slices.Collect(slices.Chunk(names, 1))
		}
		for _, g := range groups {
			name := g[0]
			if len(g) > 1 {
				name = "like-" + name
			}
			out = append(out, config.Overlay{NodeGroup: config.NodeGroup{Name: name, Nodes: r.selector(g)},
				Config: rest[g[0]].Tree()})
		}
	}
	return out
}

// selector returns one label that exactly the named nodes have, or nil if there is none. names are in the file's order.
func (r *reading) selector(names []string) map[string]string {
	if len(names) == 1 {
		return map[string]string{config.HostnameLabel: names[0]}
	}
	labels := map[string]string{layout.ControlPlaneRole: ""}
	for _, n := range r.cluster.Nodes {
		if n.Name == names[0] {
			maps.Copy(labels, n.Labels)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		g := config.NodeGroup{Nodes: map[string]string{key: labels[key]}}
		var selected []string
		for _, n := range r.cluster.Nodes {
			if g.Selects(n) {
				selected = append(selected, n.Name)
			}
		}
		if slices.Equal(selected, names) {
			return g.Nodes
		}
	}
	return nil
}
