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

// deleteLeft deletes what left the manifests. Custom objects come first, then definitions, with the objects that others have made by them. Both are
// waited for: what cleans up behind them may be about to go, too. Namespaces come last, since much else goes with them.
// What fails, or is held back by a failure, is marked as late.
func (m *Manifests) deleteLeft(ctx context.Context, client *kube.Client, sink event.Sink) (failures error) {
	failed, stuck := m.failed(), false
	var held []*unstructured.Unstructured
	for w := range deletionWaves {
		var conditions []wait.Condition
		var tried []*leaver
		for i := range m.left {
			l := &m.left[i]
			if l.late || deletionWave(*l) != w {
				continue
			}
			l.late = true // until it is gone
			waits := stuck && controllerMayNeed(l.Unstructured, m.left, m.objects) ||
				slices.ContainsFunc(failed, func(o *unstructured.Unstructured) bool { return holdsBack(o, l.Unstructured) }) ||
				slices.ContainsFunc(held, func(o *unstructured.Unstructured) bool { return needs(o, l.Unstructured) })
			if waits && l.stays == "" {
				sink.Emit(event.Event{Kind: event.Warning, Message: kube.ID(l.Unstructured) + " stays for now, because another object has failed"})
				held = append(held, l.Unstructured)
				continue
			}
			verb := "deleted"
			if l.stays != "" {
				verb = "released"
			}
			tried = append(tried, l)
			conditions = append(conditions, wait.Condition{Name: kube.ID(l.Unstructured) + " is " + verb, Test: func(ctx context.Context) error {
				err := m.leave(ctx, client, *l)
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
				stuck = stuck || cleaned(l.Unstructured) && l.GetNamespace() == "" || slices.ContainsFunc(m.left, func(d leaver) bool {
					return d.stays == "" && isDefinition(d.Unstructured) && needs(l.Unstructured, d.Unstructured)
				})
			}
		}
	}
	return failures
}

const deletionWaves = 4

func deletionWave(l leaver) int {
	switch {
	case l.stays != "":
	case isCustom(l.Unstructured):
		return 0
	case isDefinition(l.Unstructured):
		return 1
	case isNamespace(l.Unstructured):
		return 3
	}
	return 2
}

// holdsBack reports whether o must stay because of an object that has failed: that object may be its successor, or may still use it.
// Permissions do not stay for that reason. Otherwise a tenant could keep them by making an object fail.
func holdsBack(failed, o *unstructured.Unstructured) bool {
	if o.GroupVersionKind().Group == rbacv1.GroupName {
		return false
	}
	moved := failed.GetKind() == o.GetKind() && failed.GetName() == o.GetName()
	return moved || needs(failed, o) || o.GetNamespace() != "" && failed.GetNamespace() == o.GetNamespace()
}

// leave deletes an object that left the manifests, unless somebody has made it his own since it was in the plan. Called again, it goes on.
func (m *Manifests) leave(ctx context.Context, client *kube.Client, l leaver) error {
	live, err := client.Get(ctx, l.Unstructured)
	switch {
	case apierrors.IsNotFound(err) || err == nil && live.GetUID() != l.GetUID():
		return nil
	case err != nil:
		return err
	case live.GetDeletionTimestamp() != nil && !cleaned(live):
		return nil
	case live.GetDeletionTimestamp() != nil:
		return fmt.Errorf("it waits for what has set its finalizers: %q", live.GetFinalizers())
	case l.stays != "" || m.stays(live) != "":
		return client.RemoveLabel(ctx, live, partOf)
	}
	remove := client.DeleteIfUnchanged
	if m.owned.enforces(live) { // a tenant could change it between every read and deletion
		remove = client.DeleteByUID
	}
	if err := remove(ctx, live); err != nil || !cleaned(live) {
		return err
	}
	return errors.New("it is being deleted")
}
