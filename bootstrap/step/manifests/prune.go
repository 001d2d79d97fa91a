package manifests

import (
	"context"
	"errors"
	"fmt"
	"slices"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
)

// deleteRemoved deletes the objects that left the manifests. Custom objects come first, and then their definitions. It
// waits for both, because the controller that finalizes them may be deleted next. Namespaces come last. An object that
// fails, or is held back by a failure, is marked as late.
func (m *Manifests) deleteRemoved(ctx context.Context, client *kube.Client, sink event.Sink) (failures error) {
	failed, stuck := m.failed(), false
	var held []*unstructured.Unstructured
	for w := range deletionWaves {
		var conditions []wait.Condition
		var tried []*removedObject
		for i := range m.removed {
			l := &m.removed[i]
			if l.late || deletionWave(*l) != w {
				continue
			}
			l.late = true // until it is gone
			waits := stuck && controllerMayNeed(l.Unstructured, m.removed, m.objects) ||
				slices.ContainsFunc(failed, func(o *unstructured.Unstructured) bool {
					return holdsBack(o, l.Unstructured)
				}) ||
				slices.ContainsFunc(held, func(o *unstructured.Unstructured) bool { return needs(o, l.Unstructured) })
			if waits && l.whyKept == "" {
				sink.Emit(event.Event{Kind: event.Warning,
					Message: kube.ID(l.Unstructured) + " stays for now, because another object has failed"})
				held = append(held, l.Unstructured)
				continue
			}
			verb := "deleted"
			if l.whyKept != "" {
				verb = "released"
			}
			tried = append(tried, l)
			conditions = append(conditions,
				wait.Condition{Name: kube.ID(l.Unstructured) + " is " + verb, Test: func(ctx context.Context) error {
					err := m.deleteOrRelease(ctx, client, *l)
					l.late = err != nil
					return err
				}})
		}
		within, cancel := m.fleet.WithTimeout(ctx)
		failures = errors.Join(failures, wait.Wait(within, sink, conditions...))
		cancel()
		for _, l := range tried {
			if l.late {
				failed = append(failed, l.Unstructured)
				// If its definition leaves, so may the controller that has to clean up behind it.
				stuck = stuck || awaitsFinalizers(l.Unstructured) && l.GetNamespace() == "" ||
					slices.ContainsFunc(m.removed, func(d removedObject) bool {
						return d.whyKept == "" && isDefinition(d.Unstructured) && needs(l.Unstructured, d.Unstructured)
					})
			}
		}
	}
	return failures
}

const deletionWaves = 4

func deletionWave(l removedObject) int {
	switch {
	case l.whyKept != "":
	case isCustom(l.Unstructured):
		return 0
	case isDefinition(l.Unstructured):
		return 1
	case isNamespace(l.Unstructured):
		return 3
	}
	return 2
}

// holdsBack reports whether o must stay because of an object that has failed: that object may be its successor, or may
// still use it. Permissions do not stay for that reason. Otherwise a tenant could keep them by making an object fail.
func holdsBack(failed, o *unstructured.Unstructured) bool {
	if o.GroupVersionKind().Group == rbacv1.GroupName {
		return false
	}
	moved := failed.GetKind() == o.GetKind() && failed.GetName() == o.GetName()
	return moved || needs(failed, o) || o.GetNamespace() != "" && failed.GetNamespace() == o.GetNamespace()
}

// deleteOrRelease deletes an object that left the manifests. It only removes the label if the object must stay, or if
// another tool has taken it over since the plan. It returns an error until the deletion has finished, and may be called
// again.
func (m *Manifests) deleteOrRelease(ctx context.Context, client *kube.Client, l removedObject) error {
	live, err := client.Get(ctx, l.Unstructured)
	switch {
	case apierrors.IsNotFound(err) || err == nil && live.GetUID() != l.GetUID():
		return nil
	case err != nil:
		return err
	case live.GetDeletionTimestamp() != nil && !awaitsFinalizers(live):
		return nil
	case live.GetDeletionTimestamp() != nil:
		return fmt.Errorf("it waits for what has set its finalizers: %q", live.GetFinalizers())
	case l.whyKept != "" || m.whyKept(live) != "":
		return client.RemoveLabel(ctx, live, partOf)
	}
	remove := client.DeleteIfUnchanged
	if m.owned.enforces(live) { // a tenant could change it between every read and deletion
		remove = client.DeleteByUID
	}
	if err := remove(ctx, live); err != nil || !awaitsFinalizers(live) {
		return err
	}
	return errors.New("it is being deleted")
}
