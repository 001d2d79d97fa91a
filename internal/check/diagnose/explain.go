package diagnose

import (
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check/status"
)

// Object identifies the pod, node, Service or claim that [Explain] examines. The zero Object means the whole
// cluster.
type Object struct {
	Kind      string // pod, node, service or pvc
	Namespace string // "" for a node
	Name      string
}

// String returns the kind and the name, such as "pod shop/web" or "node w-1".
func (o Object) String() string {
	return o.Kind + " " + strings.TrimPrefix(o.Namespace+"/"+o.Name, "/")
}

// Explain returns why o does not work. It checks the object's steps up to the first that fails, and finds the root
// cause of that failure. Unlike [Cluster], it also reports a failure that has only just begun.
// For the zero Object, or if the API could not be read, it returns the findings of the whole cluster. It returns an
// error if the cluster has no such object.
func Explain(e *Evidence, o Object) (*status.Diagnosis, error) {
	if o == (Object{}) {
		return Cluster(e), nil
	}
	all, _ := runChecks(e)
	steps := stepsOf(e, o, all)
	if steps == nil && len(e.Namespaces.Items) == 0 {
		d := Cluster(e)
		d.Subject, d.Path = o.String(), []status.Step{{Name: "the API can be read", Failed: "nothing is known of " + o.String()}}
		if d.Health != status.Down {
			d.Health = status.Degraded
		}
		return d, nil
	} else if steps == nil {
		return nil, exit.New(exit.Input, "there is no "+o.String(),
			"kubectl get "+o.Kind+" -A lists them; -n names the namespace")
	}
	path, chain := follow(steps)
	if len(chain) > 0 {
		f := chain[0]
		if !slices.Contains(all, f) { // it takes the place of what was found of the same part, such as another pod of its workload
			all = append(slices.DeleteFunc(all, func(other *finding) bool { return other.part == f.part }), f)
		}
		f.Warning, f.harmless = false, false
		for link(all); f.cause != nil; f = f.cause {
			chain = append(chain, f.cause)
		}
	}
	for _, f := range all {
		if o.Kind == "node" && f.Node == o.Name && !f.harmless && !slices.Contains(chain, f) {
			chain = append(chain, f)
		}
	}
	d := report(e, chain)
	d.Subject, d.Path = o.String(), path
	return d, nil
}

func stepsOf(e *Evidence, o Object, all []*finding) []step {
	if p := find(e.Pods.Items, o.Namespace, o.Name); p != nil && o.Kind == "pod" {
		return podSteps(e, p)
	}
	if s := find(e.Services.Items, o.Namespace, o.Name); s != nil && o.Kind == "service" {
		return append(serviceSteps(e, s), clusterIPSteps(e, s)...)
	}
	if c := find(e.Claims.Items, o.Namespace, o.Name); c != nil && o.Kind == "pvc" {
		return claimSteps(e, c)
	}
	if o.Kind == "node" {
		return nodeSteps(e, o.Name, all)
	}
	return nil
}

// nodeSteps sorts what was found of a node. It has only the steps that could be examined.
func nodeSteps(e *Evidence, name string, all []*finding) (steps []step) {
	add := func(title string, kinds ...kind) {
		steps = append(steps, step{title, func() *finding {
			for _, f := range all {
				if f.Node == name && slices.Contains(kinds, f.part.kind) && (!f.Warning || !f.harmless && f.part.kind == cordon) {
					return f
				}
			}
			return nil
		}})
	}
	if i := slices.IndexFunc(e.Machines, func(m Machine) bool { return m.Name == name }); i >= 0 {
		if e.Machines[i].Unreached != "" {
			add("the machine answers", hardware, symptom)
		}
		add("the machine has disk space and memory", hardware)
		add("containerd works", containerRuntime)
		add("the kubelet works", kubelet)
		add("its static pods work", etcdProcess, etcdVote, apiServer, controllerManager, scheduler, haproxy, keepalived)
		add("the kubelet reaches the API", wayToAPI)
		add("its pod network works", cni, podNetwork, proxy, paths)
	}
	if find(e.Nodes.Items, "", name) != nil {
		add("the node is Ready", readiness, pressure)
		add("the API server reaches the kubelet", kubeletPort)
		add("it takes new pods", cordon)
	}
	return steps
}
