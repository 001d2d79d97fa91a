// Package diagnose turns what was seen of a cluster into findings, and finds the causes among them. It is pure: it asks nobody.
package diagnose

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// Evidence is all that was seen. Any of it may be missing.
type Evidence struct {
	Name     string
	Now      time.Time
	Machines []Machine
	Status   *status.Status // nil without the cluster's file and keys
	Gaps
	kube.Snapshot
	Usage kube.Usage
	Drift []kube.Change // of Slipway's own objects from the cluster file
	Answers
	Repair string // the command that makes machines and objects as they were declared

	podsIn map[string][]*corev1.Pod // by namespace
}

// Gaps say why something was not seen.
type Gaps struct {
	NoAPI     string // no API server answers
	Unlisted  string // one does, but there is no snapshot
	Unchecked []string
}

// Machine is one that was to be examined.
type Machine struct {
	Name            string
	Role            config.Role // "" if it is not known
	MTU             int         // of the interface with its node's address; 0 if it is not known
	SlowDiskAllowed bool
	Unreached       string        // why it told nothing
	Skew            time.Duration // of its clock
	node.Vitals
}

// Answers are to questions that the snapshot has raised. An error's text is "" for success.
type Answers struct {
	Logs     map[Container]string // the last error
	Dials    map[Dial]string
	Kubelets map[string]string // asked through the API server, by node
	// AcceptsHostPath says that the namespaces without a Pod Security label accept a pod that mounts its machine's files.
	AcceptsHostPath bool
}

// Container is one whose log may say why it fails.
type Container struct{ Namespace, Pod, Name string }

// Dial is a TCP connection from a node.
type Dial struct{ From, To string }

func id(o metav1.Object) string { return o.GetNamespace() + "/" + o.GetName() }

// find is nil if no item has that namespace and name.
func find[T any, P interface {
	*T
	metav1.Object
}](items []T, namespace, name string) P {
	for i := range items {
		if p := P(&items[i]); p.GetName() == name && p.GetNamespace() == namespace {
			return p
		}
	}
	return nil
}

// selected are the pods with these labels that have not ended.
func (e *Evidence) selected(namespace string, selector map[string]string) (out []*corev1.Pod) {
	if e.podsIn == nil {
		e.podsIn = map[string][]*corev1.Pod{}
		for i := range e.Pods.Items {
			if p := &e.Pods.Items[i]; !ended(p) && p.DeletionTimestamp == nil {
				e.podsIn[p.Namespace] = append(e.podsIn[p.Namespace], p)
			}
		}
	}
	for _, p := range e.podsIn[namespace] {
		if labels.ValidatedSetSelector(selector).Matches(labels.Set(p.Labels)) {
			out = append(out, p)
		}
	}
	return out
}

// lastWarning is the newest event about an object, with one of the reasons if any are given. It is "" for none.
func (e *Evidence) lastWarning(o metav1.Object, reasons ...string) (text string) {
	var newest time.Time
	for i := range e.Warnings.Items {
		w := &e.Warnings.Items[i]
		if w.InvolvedObject.UID != o.GetUID() || len(reasons) > 0 && !slices.Contains(reasons, w.Reason) {
			continue
		}
		if at := cmp.Or(w.LastTimestamp.Time, w.EventTime.Time); !at.Before(newest) {
			newest, text = at, w.Reason+": "+w.Message
		}
	}
	return text
}

func (e *Evidence) ago(t time.Time) string { return e.Now.Sub(t).Round(time.Second).String() + " ago" }
