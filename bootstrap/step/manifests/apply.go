package manifests

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config/usermanifest"
	"github.com/slipway/slipway/internal/plan"
)

// Apply applies the changed objects, waits until the workloads among them are available, and deletes the objects that
// left the manifests. It may be interrupted at any time, because the inventory lists each kind before an object of it
// exists. Failures of objects are returned as an [*Error].
func (m *Manifests) Apply(ctx context.Context) error {
	client, err := m.begin(ctx)
	if client == nil {
		return err
	}
	return m.fleet.RunStage("manifests", func(sink event.Sink) error {
		if err := m.applyAndPrune(ctx, client, sink); err != nil && ctx.Err() == nil {
			return &Error{err}
		} else if err != nil {
			return err
		}
		return nil
	})
}

// Pending reports whether [Manifests.Apply] may have work to do. It is true if the objects were not compared yet.
func (m *Manifests) Pending() bool { return m.pending || !m.compared }

// DefersDeletions reports whether [Manifests.Apply] has left objects for the next apply to delete, because no plan has
// shown them.
func (m *Manifests) DefersDeletions() bool {
	return slices.ContainsFunc(m.removed, func(l removedObject) bool { return l.late })
}

// begin returns a client, or nil if there is nothing to do. It compares the objects if the plan could not.
func (m *Manifests) begin(ctx context.Context) (*kube.Client, error) {
	if !m.Pending() {
		return nil, nil
	}
	client, err := m.fleet.AnyAPI(ctx)
	if err != nil {
		return nil, err
	}
	client = client.ForManifests()
	if !m.compared {
		if err := m.compareLate(ctx, client); err != nil || !m.pending {
			return nil, err
		}
	}
	return client, nil
}

// applyAndPrune goes on after an object in a namespace has failed, because a tenant can make it fail. It returns all
// failures.
func (m *Manifests) applyAndPrune(ctx context.Context, client *kube.Client, sink event.Sink) error {
	failures := m.applyWaves(ctx, client, sink, lastWave)
	if ctx.Err() != nil || failures != nil && !onlyNamespacedFailed(m.failed(), m.applied) {
		return failures
	}
	failures = errors.Join(failures, m.waitAvailable(ctx, client, sink))
	if ctx.Err() != nil {
		return errors.Join(failures, ctx.Err())
	}
	m.noteJobs()
	failures = errors.Join(failures, m.deleteRemoved(ctx, client, sink))
	later := slices.DeleteFunc(m.removed, func(l removedObject) bool { return !l.late })
	if len(m.objects)+len(later)+len(m.unlisted) == 0 {
		return errors.Join(failures, client.DeleteConfigMap(ctx, metav1.NamespaceSystem, inventoryName))
	}
	return errors.Join(failures, writeInventory(ctx, client, m.inventory(later)))
}

// failed returns the changed objects that are not applied, or not available.
func (m *Manifests) failed() (objects []*unstructured.Unstructured) {
	for _, o := range m.changed {
		if !m.applied[usermanifest.Key(o.Unstructured)] {
			objects = append(objects, o.Unstructured)
		}
	}
	return objects
}

// onlyNamespacedFailed reports whether some objects have failed, all were tried, and those without a namespace are
// applied.
func onlyNamespacedFailed(failed []*unstructured.Unstructured, applied map[string]bool) bool {
	return len(failed) > 0 && !slices.ContainsFunc(failed, func(o *unstructured.Unstructured) bool {
		_, tried := applied[usermanifest.Key(o)]
		return !tried || o.GetNamespace() == ""
	})
}

// compareLate compares the objects after this run has started the cluster. It leaves deletions and risky changes to the
// next apply, because no plan has shown them.
func (m *Manifests) compareLate(ctx context.Context, client *kube.Client) error {
	var p plan.Plan
	err := m.compare(ctx, client, &p)
	for i, l := range m.removed {
		m.removed[i].late = true
		p.Warnings = append(p.Warnings,
			kube.ID(l.Unstructured)+" is in the cluster, but no longer in your manifests: the next apply deletes it")
	}
	m.changed = slices.DeleteFunc(m.changed, func(o usermanifest.Object) bool {
		id := kube.ID(o.Unstructured)
		risky := slices.Contains(m.replaced, id) || slices.ContainsFunc(m.Disputes, func(d dispute) bool {
			return d.object == o.Unstructured
		})
		if risky {
			p.Warnings = append(p.Warnings, id+" was in no plan, so the next apply replaces it")
		}
		return risky
	})
	for _, text := range p.Warnings {
		m.fleet.Sink.Emit(event.Event{Kind: event.Warning, Message: text})
	}
	return err
}

// applyWaves applies the changed objects wave by wave, up to and including until. It skips those that are applied
// already. If a cluster-scoped object fails, the later waves are not tried.
func (m *Manifests) applyWaves(ctx context.Context, client *kube.Client, sink event.Sink, until int) (failures error) {
	if err := writeInventory(ctx, client, m.inventory(m.removed)); err != nil {
		return err
	}
	for w := firstWave; w <= until; w++ {
		objects := slices.DeleteFunc(slices.Clone(m.changed), func(o usermanifest.Object) bool {
			return wave(o.Unstructured) != w || m.applied[usermanifest.Key(o.Unstructured)]
		})
		if len(objects) == 0 {
			continue
		}
		failures = errors.Join(failures, m.applyAll(ctx, client, sink, objects))
		if ctx.Err() != nil {
			return errors.Join(failures, ctx.Err())
		}
		if err := writeInventory(ctx, client, m.inventory(m.removed)); err != nil { // with the new UIDs
			return errors.Join(failures, err)
		}
		if slices.ContainsFunc(m.failed(), func(o *unstructured.Unstructured) bool {
			return wave(o) == w && o.GetNamespace() == ""
		}) {
			break
		}
	}
	return failures
}

// waitAvailable waits for the workloads that were changed. Those that do not become available count as failed.
func (m *Manifests) waitAvailable(ctx context.Context, client *kube.Client, sink event.Sink) error {
	workloads := slices.DeleteFunc(slices.Clone(m.changed), func(o usermanifest.Object) bool {
		return !kube.IsWorkload(o.Unstructured) || !m.applied[usermanifest.Key(o.Unstructured)]
	})
	conditions, last := make([]wait.Condition, len(workloads)), make([]error, len(workloads))
	objects := make([]*unstructured.Unstructured, len(workloads))
	for i, o := range workloads {
		objects[i] = o.Unstructured
		conditions[i] = wait.Condition{
			Name: fmt.Sprintf("%s of %s is available", kube.ID(o.Unstructured), o.Place),
			Test: func(ctx context.Context) error {
				last[i] = client.CheckAvailable(ctx, o.Unstructured)
				return last[i]
			},
		}
	}
	ctx, cancel := fleet.WithRolloutTimeout(ctx, m.fleet, objects)
	defer cancel()
	err := wait.Wait(ctx, sink, conditions...)
	for i, o := range workloads {
		m.applied[usermanifest.Key(o.Unstructured)] = last[i] == nil
	}
	return err
}

const (
	firstWave = iota
	workloadWave
	lastWave
)

// wave returns the wave in which o is applied. Custom objects and webhooks come last, because they may need pods that
// the manifests start.
func wave(o *unstructured.Unstructured) int {
	switch {
	case isNamespace(o), isDefinition(o):
		return firstWave
	case isCustom(o), slices.Contains([]string{"APIService", "ValidatingWebhookConfiguration",
		"MutatingWebhookConfiguration"}, o.GetKind()):
		return lastWave
	}
	return workloadWave
}

// Error is a failure of the user's objects. The cluster's own machines and objects are as declared.
type Error struct{ error }

func (e *Error) Unwrap() error { return e.error }

// Remedy returns what the user should do next.
func (*Error) Remedy() string {
	return "the cluster itself is as declared. Correct the manifest, and run slipway apply again"
}

// errUnserved is the error about a kind that the API does not know, or not yet.
var errUnserved = errors.New("the API does not know its kind: a CustomResourceDefinition is missing")

// isPermanent reports whether a retry of o is unlikely to succeed after err. The API learns a kind some seconds after
// its definition, which may also come from a pod that is starting.
func (m *Manifests) isPermanent(o usermanifest.Object, err error) bool {
	switch {
	case errors.Is(err, errUnserved):
		return !m.defines(o) && !slices.ContainsFunc(m.changed, func(c usermanifest.Object) bool {
			return kube.IsWorkload(c.Unstructured)
		})
	case apierrors.IsNotFound(err):
		return !m.declaresNamespaceOrKind(o)
	case apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause): // it is made again once it is gone
		return false
	}
	return apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) || apierrors.IsForbidden(err) ||
		strings.Contains(err.Error(), "failed to create typed patch object") // it has a field that its kind does not
}
