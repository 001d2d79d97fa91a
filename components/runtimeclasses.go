package components

import (
	nodev1 "k8s.io/api/node/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/slipway/slipway/internal/config"
)

// runtimesOf are those that n has beside runc. Other nodes' containerd does not restart for them.
func (in *Input) runtimesOf(n config.Node) (out []config.Runtime) {
	for _, r := range in.Cluster.Runtimes {
		if r.Selects(n) {
			out = append(out, r)
		}
	}
	return out
}

// runtimeClasses let pods choose a runtime by its name. The scheduler then gives them a node that has it.
func (in *Input) runtimeClasses() ([]runtime.Object, error) {
	var out []runtime.Object
	for _, r := range in.Cluster.Runtimes {
		class := &nodev1.RuntimeClass{TypeMeta: typeMeta("node.k8s.io/v1", "RuntimeClass"), ObjectMeta: meta("", r.Name, nil), Handler: r.Name}
		if len(r.Nodes) > 0 {
			class.Scheduling = &nodev1.Scheduling{NodeSelector: r.Nodes}
		}
		out = append(out, class)
	}
	return out, nil
}

// retiredRuntimes are the classes of runtimes that left the file.
func (in *Input) retiredRuntimes() []*unstructured.Unstructured {
	var declared []any
	for _, r := range in.Cluster.Runtimes {
		declared = append(declared, r.Name)
	}
	return []*unstructured.Unstructured{allBut(object("node.k8s.io/v1", "RuntimeClass", "", ""), declared)}
}
