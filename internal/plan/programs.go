package plan

import (
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
)

// Program is a change of the image or the flags of a running program. It summarizes changes in [Plan.Nodes] and
// [Plan.Objects].
type Program struct {
	Name  string   `json:"name"`
	Nodes []string `json:"nodes,omitempty"` // empty for a DaemonSet or Deployment
	From  string   `json:"from,omitempty"`  // old image; "" if the image stays
	To    string   `json:"to,omitempty"`
	Flags []Flag   `json:"flags,omitempty"` // in the order of their names
}

// Flag is a changed flag of a [Program]. Before and After have the form "--v=2". Before is "" for a new flag, and After
// is "" for a removed one.
type Flag struct {
	Name   string `json:"name"`
	Before string `json:"before,omitempty"`
	After  string `json:"after,omitempty"`
}

// Same reports whether p and o are the same change of the same program, on whichever nodes.
func (p Program) Same(o Program) bool {
	return p.Name == o.Name && p.From == o.From && p.To == o.To && slices.Equal(p.Flags, o.Flags)
}

// kubeletCommand is the file with the kubelet's command line.
const kubeletCommand = layout.Units + "/" + layout.KubeletService

// SummarizePrograms sets p.Programs to the changes of images and flags in p.Nodes and p.Objects. A change that is the same
// on several machines becomes one entry.
func SummarizePrograms(p *Plan) {
	p.Programs = nil
	for _, n := range p.Nodes {
		for _, changed := range p.programsOf(n) {
			p.Programs = addProgram(p.Programs, changed, n.Name)
		}
	}
	for _, o := range p.Objects {
		if _, name, ok := strings.Cut(o.ID, "/"); ok {
			p.Programs = append(p.Programs, comparePods(name, o.Before, o.After)...)
		}
	}
}

// SummarizeRestarts sets p.Restarts to all that runs now and is restarted or replaced, for whatever reason.
func SummarizeRestarts(p *Plan) {
	p.Restarts = nil
	for _, n := range p.Nodes {
		changed := p.programsOf(n)
		for _, name := range node.Restarted(n.Changes) {
			restart := Program{Name: name}
			if i := slices.IndexFunc(changed, func(c Program) bool { return c.Name == name }); i >= 0 {
				restart = changed[i]
			}
			p.Restarts = addProgram(p.Restarts, restart, n.Name)
		}
	}
	for _, o := range slices.Concat(p.Objects, p.UsersObjects()) {
		if !replacesPods(o) {
			continue
		}
		restart := Program{}
		if changed := comparePods(o.ID, o.Before, o.After); len(changed) > 0 {
			restart = changed[0]
		}
		restart.Name = o.ID
		p.Restarts = append(p.Restarts, restart)
	}
}

// Restarting returns the nodes on which one of these static pods or units restarts.
func (p *Plan) Restarting(programs ...string) (nodes []string) {
	for _, r := range p.Restarts {
		if slices.Contains(programs, r.Name) {
			nodes = append(nodes, r.Nodes...)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// UsersObjects returns the changes of the user's charts and manifests.
func (p *Plan) UsersObjects() (objects []Object) {
	for _, c := range p.Charts {
		objects = append(objects, c.Objects...)
	}
	return append(objects, p.Manifests...)
}

func addProgram(all []Program, changed Program, on string) []Program {
	if i := slices.IndexFunc(all, changed.Same); i >= 0 {
		all[i].Nodes = append(all[i].Nodes, on)
		return all
	}
	changed.Nodes = []string{on}
	return append(all, changed)
}

// programsOf returns the programs on n whose image or flags change.
func (p *Plan) programsOf(n Node) (changed []Program) {
	kubelet := Program{Name: "kubelet"}
	for _, c := range n.Changes {
		switch {
		case c.ID.StaticPod() != "":
			changed = append(changed, comparePods(c.ID.StaticPod(), c.Before, c.After)...)
		case c.ID == node.KindFile.ID(kubeletCommand) && c.Before != "":
			kubelet.Flags = compareFlags(strings.Fields(c.Before), strings.Fields(c.After))
		case c.ID.Kind() == node.KindBinary && path.Base(c.ID.Name()) == "kube" && c.Before != "" && p.From != "":
			kubelet.From, kubelet.To = "kube:v"+p.From, "kube:v"+p.Kubernetes
		}
	}
	if kubelet.From != kubelet.To || len(kubelet.Flags) > 0 {
		changed = append(changed, kubelet)
	}
	return changed
}

// replacesPods reports whether o changes the template of a workload's pods.
func replacesPods(o Object) bool {
	template := func(text string) any {
		var workload struct{ Spec struct{ Template any } }
		_ = yaml.Unmarshal([]byte(text), &workload) // a text that hides the object has no template
		return workload.Spec.Template
	}
	kind, _, _ := strings.Cut(o.ID, " ")
	return o.Action == node.Update && slices.Contains([]string{"DaemonSet", "Deployment", "StatefulSet"}, kind) &&
		!reflect.DeepEqual(template(o.Before), template(o.After))
}

// comparePods compares the containers in two YAML texts of a Pod, DaemonSet or Deployment. It returns nothing if a text
// cannot be parsed.
func comparePods(name, before, after string) (out []Program) {
	was, now := containers(before), containers(after)
	for _, c := range now {
		i := slices.IndexFunc(was, func(o corev1.Container) bool { return o.Name == c.Name })
		if i < 0 {
			continue
		}
		of := Program{Name: name}
		if len(now) > 1 {
			of.Name += "/" + c.Name
		}
		if was[i].Image != c.Image {
			of.From, of.To = was[i].Image, c.Image
		}
		of.Flags = compareFlags(append(was[i].Command, was[i].Args...), append(c.Command, c.Args...))
		if of.From != "" || len(of.Flags) > 0 {
			out = append(out, of)
		}
	}
	return out
}

// containers returns the containers in the YAML text of a Pod, DaemonSet or Deployment.
func containers(text string) []corev1.Container {
	var o struct {
		Spec struct {
			corev1.PodSpec `json:",inline"`
			Template       corev1.PodTemplateSpec `json:"template"`
		} `json:"spec"`
	}
	if err := yaml.Unmarshal([]byte(text), &o); err != nil {
		return nil
	}
	return append(o.Spec.Containers, o.Spec.Template.Spec.Containers...)
}

// compareFlags returns the flags that differ between two command lines, sorted by name.
func compareFlags(before, after []string) (out []Flag) {
	was, now := map[string]string{}, map[string]string{}
	var names []string
	read := func(args []string, into map[string]string) {
		for _, arg := range args {
			name, value, _ := strings.Cut(arg, "=")
			if !strings.HasPrefix(name, "--") {
				continue
			}
			if into[name] != "" { // a flag may be given more than once
				value = fmt.Sprintf("%s, %s", strings.TrimPrefix(into[name], name+"="), value)
			}
			into[name] = strings.TrimSuffix(name+"="+value, "=")
			names = append(names, name)
		}
	}
	read(before, was)
	read(after, now)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if was[name] != now[name] {
			out = append(out, Flag{Name: strings.TrimPrefix(name, "--"), Before: was[name], After: now[name]})
		}
	}
	return out
}
