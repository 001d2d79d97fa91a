// Package plan describes what a command would do: the changes of each node and object, and the steps that make them.
// A [Plan] can be printed, stored and compared. Only the process that made a plan can run its steps.
package plan

import (
	"context"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/node"
)

// FormatVersion is the version of the stored Plan format.
const FormatVersion = 1

// Plan lists the changes that a command would make, and the steps that make them.
type Plan struct {
	Format     int       `json:"format"`
	Cluster    string    `json:"cluster"`             // declared name
	ID         string    `json:"id"`                  // cluster id; "" before there is a CA
	Kubernetes string    `json:"kubernetes"`          // target version
	Spec       string    `json:"spec"`                // keyed digest of the cluster file and its inputs
	Serial     int64     `json:"serial"`              // of the cluster's record when the plan was made; 0 for none
	Reverts    []string  `json:"reverts,omitempty"`   // what the plan undoes of other operators' work, as sentences
	Nodes      []Node    `json:"nodes"`               // in the file's order, removed ones last
	Objects    []Object  `json:"objects"`             // changes of the cluster's own objects
	Manifests  []Object  `json:"manifests,omitempty"` // changes of the user's objects
	Charts     []Chart   `json:"charts,omitempty"`    // changes of the user's Helm releases
	From       string    `json:"from,omitempty"`      // version of Kubernetes that the cluster leaves
	Programs   []Program `json:"programs,omitempty"`  // running programs whose image or flags change
	Steps      []Step    `json:"course,omitempty"`    // what apply runs, in this order
	Risks      []Risk    `json:"risks,omitempty"`     // what the operator must agree to first
	Members    []Member  `json:"members,omitempty"`   // changes of etcd's members, in order
	Skipped    []string  `json:"skipped,omitempty"`   // machines that do not answer
	Warnings   []string  `json:"warnings,omitempty"`

	Held  []Held           `json:"held,omitempty"`  // workers that stay at older versions
	Zones []check.ZoneLoss `json:"zones,omitempty"` // only slipway plan looks for these

	// Sealed is set only in a saved plan. It is the whole plan, encrypted, and the other fields only name the cluster.
	Sealed string `json:"sealed,omitempty"`
}

// Held lists the workers that upgrade blocks hold at one version.
type Held struct {
	Kubernetes string   `json:"kubernetes"`
	Nodes      []string `json:"nodes"`
}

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

// Member is one change of etcd's membership, with the number of voters after it.
type Member struct {
	Node      string `json:"node"`
	Does      string `json:"does"`
	Voters    int    `json:"voters"`
	Tolerates int    `json:"tolerates"` // failures of voters that etcd survives
}

// Node is what would change on one machine.
type Node struct {
	Name    string        `json:"name"`
	Role    string        `json:"role"`
	Address string        `json:"address"`
	Removed bool          `json:"removed,omitempty"` // no longer declared: drained, deleted, cleaned
	Changes []node.Change `json:"changes"`

	// Of a removed node. Claims and pods are "namespace/name".
	Unreachable    bool     `json:"unreachable,omitempty"`    // it is treated as dead
	StrandedClaims []string `json:"strandedClaims,omitempty"` // no other node can use their volumes
	LostPods       []string `json:"lostPods,omitempty"`       // no controller creates them again
}

// Object is one Kubernetes object that would change.
type Object struct {
	ID     string      `json:"id"` // "DaemonSet kube-system/kube-proxy"
	Action node.Action `json:"action"`
	Before string      `json:"before,omitempty"` // YAML
	After  string      `json:"after,omitempty"`
	Reason string      `json:"reason,omitempty"` // such as where the user declares it
}

// Empty reports whether applying p would change nothing.
func (p *Plan) Empty() bool {
	for _, n := range p.Nodes {
		if n.Removed || len(n.Changes) > 0 {
			return false
		}
	}
	return len(p.Objects)+len(p.Manifests)+len(p.Charts)+len(p.Members) == 0
}

// Step is one part of a command's work. The plan shows it, and the command runs it. A step may look at the cluster
// when its turn comes, and may find nothing left to do. It installs nothing on a machine that Nodes does not name.
type Step struct {
	Name     string   `json:"name"` // its kind, such as "snapshot" or "workers"
	Nodes    []string `json:"nodes,omitempty"`
	Does     string   `json:"does"`
	Estimate float64  `json:"estimateSeconds,omitempty"` // how long it took before; 0 if it never ran

	// Unlocked says that the step runs without the cluster's lock, because it needs none or cannot hold it.
	Unlocked bool `json:"-"`
	// StopsAPI says that the Lease cannot be kept from this step on. The control planes then keep the lock.
	StopsAPI bool `json:"-"`
	// Run does the work. It is nil in a stored plan, and for a step that the operator must run elsewhere.
	Run func(context.Context) error `json:"-"`
}

// IsAmong reports whether shown has a step of s's kind, and each of s's nodes in a step of that kind.
func (s Step) IsAmong(shown []Step) bool {
	var nodes []string
	found := false
	for _, other := range shown {
		if other.Name == s.Name {
			found, nodes = true, append(nodes, other.Nodes...)
		}
	}
	return found && isSubset(s.Nodes, nodes)
}

// Chart is the change of one Helm release. It holds none of the release's values.
type Chart struct {
	Release  string   `json:"release"`            // "namespace/name"
	Action   string   `json:"action"`             // install, upgrade, rollback or uninstall
	From     string   `json:"from,omitempty"`     // the chart that the release has: "traefik-39.0.0"
	To       string   `json:"to,omitempty"`       // the chart that it gets
	Revision int      `json:"revision,omitempty"` // the last one before the change
	Status   string   `json:"status,omitempty"`   // of that revision
	Hooks    []string `json:"hooks,omitempty"`    // IDs of the hooks that run
	Objects  []Object `json:"objects,omitempty"`
	Risks    []string `json:"risks,omitempty"` // also in Plan.Risks
}

// same reports whether both are the same change. It ignores the objects, because templates may render differently each
// time. Plan.Spec covers the chart and the values.
func (c Chart) same(o Chart) bool {
	return c.Release == o.Release && c.Action == o.Action && c.Revision == o.Revision && slices.Equal(c.Risks, o.Risks)
}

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

// CheckCurrent returns an error if the saved plan p differs from the fresh plan now, and so must not be applied.
func (p *Plan) CheckCurrent(now *Plan) error {
	if p.Cluster != now.Cluster || p.ID != now.ID {
		return fmt.Errorf("the plan is for another cluster (%s %s, not %s %s)", p.Cluster, p.ID, now.Cluster, now.ID)
	}
	if p.Spec != now.Spec {
		return fmt.Errorf("the cluster's file or its manifests have changed since the plan was made: plan again")
	}
	before := map[string]Node{}
	for _, n := range p.Nodes {
		before[n.Name] = n
	}
	for _, n := range now.Nodes {
		was, known := before[n.Name]
		// Empty and absent are the same; JSON keeps them apart.
		same := len(was.Changes)+len(n.Changes) == 0 || reflect.DeepEqual(was.Changes, n.Changes)
		same = same && was.Unreachable == n.Unreachable && slices.Equal(was.StrandedClaims, n.StrandedClaims) &&
			slices.Equal(was.LostPods, n.LostPods)
		if !known && !slices.Contains(p.Skipped, n.Name) || was.Removed != n.Removed || !same {
			return fmt.Errorf("%s has changed since the plan was made: plan again", n.Name)
		}
		delete(before, n.Name)
	}
	for _, name := range now.Skipped {
		delete(before, name)
	}
	for name := range before {
		return fmt.Errorf("%s has changed since the plan was made: plan again", name)
	}
	if len(p.Members)+len(now.Members) > 0 && !reflect.DeepEqual(p.Members, now.Members) {
		return fmt.Errorf("etcd's members have changed since the plan was made: plan again")
	}
	if len(p.Objects)+len(now.Objects) > 0 && !reflect.DeepEqual(p.Objects, now.Objects) {
		return fmt.Errorf("the cluster's objects have changed since the plan was made: plan again")
	}
	if len(p.Manifests)+len(now.Manifests) > 0 && !reflect.DeepEqual(p.Manifests, now.Manifests) {
		return fmt.Errorf("objects of the manifests have changed since the plan was made: plan again")
	}
	if !slices.EqualFunc(p.Charts, now.Charts, Chart.same) {
		return fmt.Errorf("the releases of the charts have changed since the plan was made: plan again")
	}
	if p.Serial != now.Serial {
		return fmt.Errorf("somebody has applied since the plan was made (serial %d then, %d now): plan again", p.Serial,
			now.Serial)
	}
	return nil
}
