package plan

import (
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
)

// kubeletCommand is the file with the kubelet's command line.
const kubeletCommand = layout.Units + "/" + layout.KubeletService

// SummarizePrograms sets p.Programs to the changes of images and flags in p.Nodes and p.Objects. A change that is the same
// on several machines becomes one entry.
func SummarizePrograms(p *Plan) {
	p.Programs = nil
	add := func(node string, changed Program) {
		if i := slices.IndexFunc(p.Programs, changed.Same); i >= 0 {
			p.Programs[i].Nodes = append(p.Programs[i].Nodes, node)
			return
		}
		changed.Nodes = []string{node}
		p.Programs = append(p.Programs, changed)
	}
	for _, n := range p.Nodes {
		kubelet := Program{Name: "kubelet"}
		for _, c := range n.Changes {
			switch {
			case c.ID.StaticPod() != "":
				for _, changed := range comparePods(c.ID.StaticPod(), c.Before, c.After) {
					add(n.Name, changed)
				}
			case c.ID == node.KindFile.ID(kubeletCommand) && c.Before != "":
				kubelet.Flags = compareFlags(strings.Fields(c.Before), strings.Fields(c.After))
			case c.ID.Kind() == node.KindBinary && path.Base(c.ID.Name()) == "kube" && c.Before != "" && p.From != "":
				kubelet.From, kubelet.To = "kube:v"+p.From, "kube:v"+p.Kubernetes
			}
		}
		if kubelet.From != kubelet.To || len(kubelet.Flags) > 0 {
			add(n.Name, kubelet)
		}
	}
	for _, o := range p.Objects {
		if _, name, ok := strings.Cut(o.ID, "/"); ok {
			p.Programs = append(p.Programs, comparePods(name, o.Before, o.After)...)
		}
	}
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
